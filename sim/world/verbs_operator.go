package world

import (
	"cmp"
	"fmt"

	"praetor/internal/server"
	"praetor/sim/fault"
	"praetor/sim/scenario"
)

// leave makes agents leave gracefully. A server may leave only if the cluster can keep
// its quorum without it. With "unasked=1", the server skips that check, as servers of
// the first release did.
func (r *runner) leave(st scenario.Step) error {
	do := (*process).leave
	if st.Named["unasked"] == "1" {
		do = (*process).leaveGossip
	}
	return eachHost(fault.Leave, wasRunning(func(h *host) {
		if h.proc != nil {
			do(h.proc)
		}
	}))(r, st)
}

// leave removes a server from the Raft configuration and, if that succeeds, leaves the
// gossip pool. A client agent only leaves the pool.
func (p *process) leave() {
	w := p.host.world
	if p.server == nil {
		p.leaveGossip()
		return
	}
	p.host.removedByOperator = true
	p.sendRequest(func(resp server.Response) {
		if resp.Err != nil || !resp.Result.OK {
			w.logf(p.host.name, "cannot leave: %s", cmp.Or(resp.Result.Err, fmt.Sprint(resp.Err)))
			return
		}
		w.check.Withdrawn(p)
		p.after(0, p.leaveGossip)
	}, func(id server.RequestID) { p.server.LeaveCluster(p.now(), id, server.LeaveTimeout) })
}

// leaveGossip announces to the other members that this agent is leaving permanently.
func (p *process) leaveGossip() {
	p.host.leaving = true
	p.registry.leaving = true // the leader deregisters the node, so do not register it again
	p.core.Leave(p.now())
	p.applyEffects()
}

// forceLeave simulates an operator declaring that failed agents have left.
func (r *runner) forceLeave(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	inj := r.inject(fault.ForceLeave)
	for _, h := range hs {
		servers := r.runningServersIn(r.group)
		if len(servers) == 0 {
			r.logf("operator", "cannot force %s to leave: no server is running", h.name)
			continue
		}
		inj.fire()
		if err := servers[0].proc.core.ForceLeave(servers[0].proc.now(), h.name, st.Named["prune"] == "1"); err != nil {
			r.logf("operator", "cannot force %s to leave: %v", h.name, err)
			continue
		}
		inj.recordEffect()
		h.leaving = true // the catalog is expected to remove it
		servers[0].proc.applyEffects()
	}
	return nil
}

// removeServers runs the "demote" step: an operator removes servers from the cluster,
// whether or not they are running. The request goes through the group's first running
// server.
func (r *runner) removeServers(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	for _, h := range hs {
		h.removedByOperator = true
		wasDown, generation := h.proc == nil, h.generation
		r.runOperatorCommand(r.inject(fault.Demote), "remove server "+
			h.name, server.RemovePeerCommand(h.id, ""), func() {
			h.removedWhileDown = wasDown && h.generation == generation
		})
	}
	return nil
}

// transfer simulates an operator transferring leadership to a server.
func (r *runner) transfer(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	for _, h := range hs {
		r.runOperatorCommand(r.inject(fault.Transfer), "transfer leadership to "+
			h.name, server.TransferCommand(h.id), func() {})
	}
	return nil
}

// runOperatorCommand submits an operator's command through the first running server. It
// calls done if the command succeeds.
func (r *runner) runOperatorCommand(inj *injection, action string, cmd []byte, done func()) {
	servers := r.runningServersIn(r.group)
	if len(servers) == 0 {
		r.logf("operator", "cannot %s: no server is running", action)
		return
	}
	inj.fire()
	servers[0].proc.submit(cmd, func(resp server.Response) {
		switch {
		case resp.Err != nil:
			r.logf("operator", "%s: outcome unknown: %v", action, resp.Err)
		case !resp.Result.OK:
			r.logf("operator", "cannot %s: %s", action, resp.Result.Err)
		default:
			inj.recordEffect()
			r.logf("operator", "%s: ok", action)
			done()
		}
	})
}
