package serverlist

import (
	"testing"

	"praetor/internal/agenttags"
	"praetor/internal/security"
	"praetor/swim"
)

func withSecurity(m swim.Member, own security.Settings, mode security.Mode) swim.Member {
	m.Tags[agenttags.TagLevel] = "6"
	agenttags.SetSecurityTags(m.Tags, own)
	agenttags.SetModeTags(m.Tags, mode)
	return m
}

func TestSecurityTagsRoundTrip(t *testing.T) {
	for _, own := range []security.Settings{{}, {ACLUnset: true}, {Mode: security.Tokens}, {Mode: security.ACL | security.Transport}} {
		for _, mode := range []security.Mode{0, security.ACL | security.Key} {
			m := withSecurity(parseServers(t, "s1=7")[0], own, mode)
			if got := agenttags.ParseSecurity(m); got.Settings != own || got.Mode != mode || !got.HasSettings || !got.HasMode {
				t.Errorf("the tags %v give %+v, want %+v and %v", m.Tags, got, own, mode)
			}
		}
	}
}

func TestStrictForeignServersDoNotAffectAClient(t *testing.T) {
	members := parseServers(t, "s1=7 s2=7 s3=7 s4=9 s5=7.a s6=0")
	for i, m := range members {
		// s1 is in the cluster, but only its own settings are strict.
		withSecurity(m, security.Settings{Mode: security.ACL.If(i == 0 || i > 2)}, security.ACL.If(i > 2))
	}
	var l List
	l.Update(members[:3], "dc1", "")
	l.Update(members, "dc1", "")
	if got, mode := summarize(&l), FollowMode(0, members, "dc1", l.OwnCluster.Identity); got != "7: 2 3 1" || mode != 0 {
		t.Errorf("the client uses %q, with the mode %v", got, mode)
	}
}
