package agent

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"praetor/api"
	"praetor/internal/agent/gossip"
	"praetor/swim"
	"praetor/swim/keyring"
)

// The limits of an operation on all keyrings of a pool.
const (
	keyringConcurrency = 16              // members that are asked at the same time
	keyringTimeout     = 5 * time.Second // for one member
)

// keyPool is a gossip pool whose keys an operator lists or changes.
type keyPool struct {
	wan     bool
	guard   *gossip.Guard
	members []swim.Member // live members
	failed  []string      // names of failed members
}

// keyResponse is the answer of one member.
type keyResponse struct {
	name string
	keyring.Reply
}

// keyPools returns the pools that this agent is in.
func (h agentAPI) keyPools(localOnly bool) []keyPool {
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
	pools := []keyPool{newKeyPool(h.lan, false)}
	if h.inWAN() && !localOnly {
		pools = append(pools, newKeyPool(h.server.wan, true))
	}
	return pools
}

// Keyring implements api.Pool for the pools that this agent is in; package api
// relays the operation to other datacenters. A first round asks which keys all
// members have. A change needs a second round.
//
// Nothing is used or removed in any pool unless all live members have answered
// the first round and can make the change. Otherwise some members could be cut
// off: those that lack the new primary key, or that would lose the one they
// use.
func (h agentAPI) Keyring(ctx context.Context, req keyring.Request, localOnly bool) ([]api.Keyring, error) {
	if !h.guard.HasKeys() {
		return nil, api.Invalidf("%v", gossip.ErrNoRing)
	}
	pools := h.keyPools(localOnly)
	out, rejected := make([]api.Keyring, len(pools)), false
	for i, p := range pools {
		responses := h.queryAll(ctx, p, keyring.Request{Op: keyring.List})
		out[i] = p.tally(h.cfg.Node.Datacenter, responses)
		if req.Op != keyring.List {
			validateKeyChange(&out[i], req, responses)
			rejected = rejected || out[i].Error != ""
		}
	}
	if req.Op == keyring.List || rejected {
		return out, nil
	}
	for i, p := range pools {
		h.log.Info("agent: asks all members to change their keyrings", "operation", req.Op.String(), "wan", p.wan, "members", len(p.members))
		out[i] = p.tally(h.cfg.Node.Datacenter, h.queryAll(ctx, p, req))
	}
	return out, nil
}

// validateKeyChange writes an error into out if the change must not even be tried.
func validateKeyChange(out *api.Keyring, req keyring.Request, responses []keyResponse) {
	if req.Op == keyring.Install {
		out.Error, out.Messages = "", nil // a member that does not answer now may answer the second round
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
		case req.Op == keyring.Remove && resp.Keys[0] == req.Key: // a ring is never empty
			out.Note(resp.name, "it is the primary key, which encrypts")
		}
	}
	if len(out.Messages) > 0 {
		out.Error = fmt.Sprintf("%d/%d nodes cannot %s the key; nothing was changed", len(out.Messages), out.NumNodes, req.Op)
	}
}

// queryAll asks all members at the same time, including this one. It returns
// their answers in the order of the members.
func (h agentAPI) queryAll(ctx context.Context, p keyPool, req keyring.Request) []keyResponse {
	responses := make([]keyResponse, len(p.members))
	slots := make(chan struct{}, keyringConcurrency)
	var wg sync.WaitGroup
	for i, m := range p.members {
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			responses[i] = keyResponse{m.Name, h.queryMember(ctx, p, m, req)}
		})
	}
	wg.Wait()
	return responses
}

func (h agentAPI) queryMember(ctx context.Context, p keyPool, m swim.Member, req keyring.Request) keyring.Reply {
	if m.ID == h.id {
		return p.guard.Do(req)
	}
	ctx, cancel := context.WithTimeout(ctx, keyringTimeout)
	defer cancel()
	reply, err := p.guard.SendRequest(ctx, h.opts.Network, m.Addr, req)
	if err != nil {
		reply = keyring.Reply{Err: "no answer: " + err.Error()}
	}
	return reply
}

// tally counts the answers.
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
			if resp.Err == "" && !slices.ContainsFunc(resp.Keys, func(k keyring.Key) bool { return k.Encode() == key }) {
				out.Lacking[key] = append(out.Lacking[key], resp.name)
			}
		}
	}
	if n := len(out.Messages); n > 0 {
		out.Error = fmt.Sprintf("%d/%d nodes reported failure", n, out.NumNodes)
	}
	return out
}
