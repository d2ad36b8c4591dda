package state

import (
	"encoding/json"

	"praetor/internal/acl"
)

// ACLLevel is the lowest Level that supports tokens and policies.
const ACLLevel Level = 3

// ACLCommand encodes a change to tokens, policies or related ACL objects. If the
// command writes a single row, the Data of its Result is that row as an acl.Object.
func ACLCommand(c acl.Command) ([]byte, error) {
	cmd := NewCommandHeader(kindACL, 512)
	for _, o := range c.Put {
		if p, ok := o.Row.(*acl.Policy); ok {
			raiseLevel(cmd, PolicyLevel(p))
		}
	}
	return acl.AppendCommand(cmd, c)
}

// PolicyLevel returns the lowest Level at which servers can parse the policy's rules.
// Rules that the parser accepts but ignores require level 4.
func PolicyLevel(p *acl.Policy) Level {
	if rules, err := acl.Parse("", p.Rules); err == nil && len(rules.Ignored) > 0 {
		return 4
	}
	return ACLLevel
}

// applyACL applies an ACLCommand.
func (b *batch) applyACL(index uint64, payload []byte) (data []byte, err error) {
	c, err := acl.DecodeCommand(payload)
	if err != nil {
		return nil, err
	}
	if b.acl == nil {
		b.acl = acl.New()
	}
	next, notifier, err := b.acl.Apply(index, c)
	if err != nil {
		return nil, err
	}
	b.acl, b.committed = next, append(b.committed, notifier)
	if c.Op == acl.OpDelete || c.Op == acl.OpCopy {
		return nil, nil
	}
	return json.Marshal(c.Put[0])
}

// replaceACL installs restored tokens and policies.
func (b *batch) replaceACL(next *acl.State, notifier acl.Notifier) {
	b.acl, b.committed = next, append(b.committed, notifier)
	if next.WasModified() {
		b.level = max(b.level, ACLLevel)
	}
}
