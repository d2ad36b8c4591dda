package api

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"praetor/internal/header"
	"praetor/swim/keyring"
)

const keyringPath = "/v1/operator/keyring"

// maxRelayFactor is the largest ?relay-factor that Consul accepts.
const maxRelayFactor = 5

// keyringRoutes returns the routes that manage the gossip encryption keys of all
// members. Servers handle them, because a server belongs to both gossip pools and can
// reach the other datacenters.
func (a *API) keyringRoutes() []route {
	return []route{{path: keyringPath, audience: anyone, leaderless: true, methods: []method{
		{"GET", "relay-factor local-only", keyringRead, a.keyringList},
		{"POST", "relay-factor", keyringWrite, a.keyringChange(keyring.Install)},
		{"PUT", "relay-factor", keyringWrite, a.keyringChange(keyring.Use)},
		{"DELETE", "relay-factor", keyringWrite, a.keyringChange(keyring.Remove)},
	}}}
}

func (a *API) keyringList(c *call) (any, error) {
	return a.runKeyringOp(c, keyring.Request{Op: keyring.List})
}

// keyringBody is the body of a request that changes keys.
type keyringBody struct{ Key string }

// keyringChange returns a handler that applies op to the key in the request body. The
// response never contains the key.
func (a *API) keyringChange(op keyring.Op) handler {
	return func(c *call) (any, error) {
		var body keyringBody
		if err := c.decode(into(&body)); err != nil {
			return nil, err
		}
		key, err := keyring.ParseKey(body.Key)
		if err != nil {
			return nil, Invalidf("Invalid key: %v", err)
		}
		_, err = a.runKeyringOp(c, keyring.Request{Op: op, Key: key})
		return nil, err
	}
}

// runKeyringOp sends req to all members in all datacenters. ?relay-factor is validated
// but has no effect, because each response returns over the connection that carried its
// request.
//
// Use and Remove proceed only after a preliminary round has confirmed that every pool
// can apply them. Install cannot isolate a member, so it is applied wherever possible.
func (a *API) runKeyringOp(c *call, req keyring.Request) ([]Keyring, error) {
	if n := c.params.number("relay-factor"); n > maxRelayFactor {
		return nil, Invalidf("Invalid relay-factor: must be in the range 0 to %d, got %d", maxRelayFactor, n)
	}
	ctx, localOnly := c.r.Context(), c.params.flag("local-only") || c.r.Header.Get(header.KeyringRelayed) != ""
	relay := a.newKeyRelay(c, localOnly)
	needsPrecheck := req.Op == keyring.Use || req.Op == keyring.Remove
	if needsPrecheck && len(relay.datacenters) > 0 {
		rings, err := a.cfg.Agent.Keyring(ctx, keyring.Request{Op: keyring.List}, localOnly)
		if err != nil {
			return nil, err
		}
		if err := joinPoolErrors(append(rings, relay.forEachDatacenter(req, relay.precheck)...)); err != nil {
			return nil, fmt.Errorf("%w\nnothing was changed", err)
		}
	}
	rings, err := a.cfg.Agent.Keyring(ctx, req, localOnly)
	switch {
	case err != nil:
		return nil, err
	case req.Op == keyring.List:
		rings = append(rings, relay.forEachDatacenter(req, relay.list)...)
	// If Use or Remove failed locally, do not apply it in the other datacenters.
	case !needsPrecheck || joinPoolErrors(rings) == nil:
		if req.Op == keyring.Remove {
			for i := range rings {
				reportFailedMembers(&rings[i])
			}
		}
		rings = append(rings, relay.forEachDatacenter(req, relay.change)...)
	}
	return rings, joinPoolErrors(rings)
}

// reportFailedMembers sets r.Error if the pool has failed members, which a key removal
// cannot reach.
func reportFailedMembers(r *Keyring) {
	if len(r.Failed) == 0 || r.Error != "" {
		return
	}
	r.Error = "the key was removed from all live members, but failed members may still accept it; repeat the command once they are back, or after 'praetor force-leave NODE'"
	for _, name := range r.Failed {
		r.Note(name, "failed, not reached")
	}
}

// joinPoolErrors returns the combined errors of all pools, or nil.
func joinPoolErrors(rings []Keyring) (err error) {
	for _, r := range rings {
		err = errors.Join(err, poolFailure(r))
	}
	return err
}

// poolFailure returns the pool's error together with the members' messages, or nil.
func poolFailure(r Keyring) error {
	if r.Error == "" {
		return nil
	}
	pool := r.Datacenter + " (LAN)"
	if r.WAN {
		pool = "WAN"
	}
	err := fmt.Errorf("%s error: %s", pool, r.Error)
	for _, name := range slices.Sorted(maps.Keys(r.Messages)) {
		err = fmt.Errorf("%w\n  %s: %s", err, name, r.Messages[name])
	}
	return err
}
