package federation

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"praetor/api"
	"praetor/internal/agent/telemetry"
	"praetor/internal/agenttags"
	"praetor/swim"
)

// wanCheckTimeout limits how long checking all servers may take.
const wanCheckTimeout = 5 * time.Second

var errNoResponse = errors.New("no response")

// Check implements api.Datacenters. WAN pool membership alone does not prove
// connectivity: this server may know of another only through a third server, and gossip
// does not exercise the server port.
func (f *Federation) Check(ctx context.Context) ([]api.ServerReach, error) {
	if f.Pool == nil {
		return nil, errNoWAN
	}
	ctx, cancel := context.WithTimeoutCause(ctx, wanCheckTimeout, errNoResponse)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(f.Pool.Members()), func(m swim.Member) bool {
		return m.State.Gone() || m.Name == f.selfName()
	})
	servers := make([]api.ServerReach, len(others))
	var checks sync.WaitGroup
	for i, m := range others {
		a := agenttags.ParseAgent(m)
		serverAddr := a.Addr.String()
		servers[i] = api.ServerReach{
			Node: m.Name, Datacenter: a.Datacenter, Status: telemetry.MemberStatus(m.State).String(),
			Paths: []api.Path{
				{For: "gossip", Network: "udp", Address: m.Addr.String()},
				{For: "gossip", Network: "tcp", Address: m.Addr.String()},
				{For: "requests", Network: "tcp", Address: serverAddr},
			},
		}
		for n, probe := range []func() error{
			func() error { return f.Pool.Ping(ctx, m.Name) },
			func() error { return f.probeTCP(ctx, m.Addr.String()) },
			func() error { return f.Ping(ctx, a.Addr, agenttags.Identity{}) },
		} {
			checks.Go(func() { f.checkPath(ctx, &servers[i].Paths[n], probe) })
		}
	}
	checks.Wait()
	return servers, nil
}

// checkPath runs probe and records its latency or error in p.
func (f *Federation) checkPath(ctx context.Context, p *api.Path, probe func() error) {
	start := time.Now()
	err := f.try(probe)
	switch {
	case err == nil:
		p.Milliseconds = float64(time.Since(start).Microseconds()) / 1000
	case ctx.Err() != nil:
		p.Error = context.Cause(ctx).Error()
	default:
		p.Error = err.Error()
	}
}

// probeTCP opens a TCP connection to addr and closes it.
func (f *Federation) probeTCP(ctx context.Context, addr string) error {
	c, err := f.opts.DialWAN.Network.DialContext(ctx, "tcp", addr)
	if err != nil {
		if op, ok := errors.AsType[*net.OpError](err); ok {
			err = op.Err
		}
		return err
	}
	return c.Close()
}
