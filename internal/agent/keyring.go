package agent

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"praetor/api"
	"praetor/internal/agent/gossip"
	"praetor/internal/lib/panics"
	"praetor/swim"
	"praetor/swim/keyring"
)

// Limits for an operation on all keyrings in a pool.
const (
	keyringConcurrency = 16              // members queried concurrently
	keyringTimeout     = 5 * time.Second // per member
)

// keyPool is a gossip pool whose keys an operator lists or changes.
type keyPool struct {
	wan     bool
	guard   *gossip.Guard
	members []swim.Member // live members
	failed  []string      // names of failed members
}

// keyResponse is one member's response to a keyring request.
type keyResponse struct {
	name string
	keyring.Reply
}

// keyPools returns the pools that this agent is in.
func (a agentAPI) keyPools(localOnly bool) []keyPool {
	newKeyPool := func(p *gossip.Pool, wan bool) keyPool {
		k := keyPool{wan: wan, guard: p.Guard}
		for _, m := range p.Members() {
			switch {
			case m.State.Live():
				k.members = append(k.members, m)
			case m.State == swim.Dead:
				k.failed = append(k.failed, m.Name)
			}
		}
		return k
	}
	pools := []keyPool{newKeyPool(a.lan, false)}
	if a.inWAN() && !localOnly {
		pools = append(pools, newKeyPool(a.server.federation.Pool, true))
	}
	return pools
}

// Keyring implements api.Pool for the pools that this agent is in; package api relays
// the operation to other datacenters. The first round lists every member's keys, and a
// second round applies the change, if any.
//
// No key is made primary or removed in any pool unless all live members responded in
// the first round and can apply the change. Otherwise the change could isolate members
// that lack the new primary key or that would lose the key they are using.
func (a agentAPI) Keyring(ctx context.Context, req keyring.Request, localOnly bool) ([]api.Keyring, error) {
	if !a.gossipGuard.HasKeys() {
		return nil, api.Invalidf("%v", gossip.ErrNoRing)
	}
	pools := a.keyPools(localOnly)
	out, rejected := make([]api.Keyring, len(pools)), false
	for i, p := range pools {
		responses := a.queryAll(ctx, p, keyring.Request{Op: keyring.List})
		out[i] = p.tally(a.cfg.Node.Datacenter, responses)
		if req.Op != keyring.List {
			validateKeyChange(&out[i], req, responses)
			rejected = rejected || out[i].Error != ""
		}
	}
	if req.Op == keyring.List || rejected {
		return out, nil
	}
	for i, p := range pools {
		a.log.Info("agent: sending keyring change to all members",
			"operation", req.Op.String(), "wan", p.wan, "members", len(p.members))
		out[i] = p.tally(a.cfg.Node.Datacenter, a.queryAll(ctx, p, req))
	}
	return out, nil
}

// validateKeyChange sets out.Error if the change must not be attempted.
func validateKeyChange(out *api.Keyring, req keyring.Request, responses []keyResponse) {
	if req.Op == keyring.Install {
		out.Error, out.Messages = "", nil // an unresponsive member may still respond in the second round
		return
	}
	if out.Error != "" {
		out.Error += "; nothing was changed"
		return
	}
	for _, resp := range responses {
		switch {
		case req.Op == keyring.Use && !slices.Contains(resp.Keys, req.Key):
			out.Note(resp.name, "the key is not installed")
		case req.Op == keyring.Remove && resp.Keys[0] == req.Key: // Keys[0] is the primary key; a ring is never empty
			out.Note(resp.name, "the key is the primary key, which is used for encryption")
		}
	}
	if len(out.Messages) > 0 {
		out.Error = fmt.Sprintf("%d/%d nodes cannot %s the key; nothing was changed",
			len(out.Messages), out.NumNodes, req.Op)
	}
}

// queryAll sends req concurrently to all members, including this one. It returns their
// responses in member order.
func (a agentAPI) queryAll(ctx context.Context, p keyPool, req keyring.Request) []keyResponse {
	responses := make([]keyResponse, len(p.members))
	slots := make(chan struct{}, keyringConcurrency)
	var wg sync.WaitGroup
	for i, m := range p.members {
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			reply, err := a.queryMember(ctx, p, m, req)
			if err != nil {
				reply = keyring.Reply{Err: "no response: " + err.Error()}
			}
			responses[i] = keyResponse{m.Name, reply}
		})
	}
	wg.Wait()
	return responses
}

func (a agentAPI) queryMember(
	ctx context.Context, p keyPool, m swim.Member, req keyring.Request,
) (_ keyring.Reply, err error) {
	defer panics.Recover(a.log, &err)
	if m.ID == a.nodeID {
		return p.guard.Do(req), nil
	}
	ctx, cancel := context.WithTimeout(ctx, keyringTimeout)
	defer cancel()
	return p.guard.SendRequest(ctx, a.opts.Network, m.Addr, req)
}

// tally aggregates the members' responses.
func (p keyPool) tally(datacenter string, responses []keyResponse) api.Keyring {
	out := api.Keyring{
		WAN: p.wan, Datacenter: datacenter, NumNodes: len(responses),
		Keys: map[string]int{}, PrimaryKeys: map[string]int{}, Lacking: map[string][]string{}, Failed: p.failed,
	}
	for _, resp := range responses {
		if resp.Err != "" {
			out.Note(resp.name, resp.Err)
		}
		for i, k := range resp.Keys {
			out.Keys[k.Encode()]++
			if i == 0 {
				out.PrimaryKeys[k.Encode()]++
			}
		}
	}
	for _, resp := range responses {
		for key := range out.Keys {
			isKey := func(k keyring.Key) bool { return k.Encode() == key }
			if resp.Err == "" && !slices.ContainsFunc(resp.Keys, isKey) {
				out.Lacking[key] = append(out.Lacking[key], resp.name)
			}
		}
	}
	if n := len(out.Messages); n > 0 {
		out.Error = fmt.Sprintf("%d/%d nodes reported failure", n, out.NumNodes)
	}
	return out
}
