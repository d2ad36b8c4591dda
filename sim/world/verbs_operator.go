package world

import (
	"cmp"
	"fmt"

	"praetor/internal/server"
	"praetor/sim/fault"
	"praetor/sim/scenario"
)

// leave lets agents leave gracefully. A server may leave only if the others can
// do without it, which the first release did not check.
func (p *player) leave(st scenario.Step) error {
	do := (*process).leave
	if st.Named["unasked"] == "1" {
		do = (*process).goodbye
	}
	return eachHost(fault.Leave, wasUp(func(h *host) {
		if h.proc != nil {
			do(h.proc)
		}
	}))(p, st)
}

// leave takes a server out of the cluster, and says good-bye if that could be
// done.
func (p *process) leave() {
	w := p.host.world
	if p.server == nil {
		p.goodbye()
		return
	}
	p.host.demoted = true
	p.ask(func(a server.Answer) {
		if a.Err != nil || !a.Result.OK {
			w.say(p.host.name, "stays: %s", cmp.Or(a.Result.Err, fmt.Sprint(a.Err)))
			return
		}
		w.check.Withdrawn(p)
		p.later(0, p.goodbye)
	}, func(id server.RequestID) { p.server.Withdraw(p.now(), id, server.LeavePatience) })
}

// goodbye tells the other members that this agent leaves for good.
func (p *process) goodbye() {
	p.host.leaving = true
	p.keeper.leaving = true // the leader takes the node out, and it must not come back
	p.core.Leave(p.now())
	p.carryOut()
}

// forceLeave lets an operator declare that failed agents have left.
func (p *player) forceLeave(st scenario.Step) error {
	hs, err := p.hostsOf(st.Args[0])
	if err != nil {
		return err
	}
	d := p.inject(fault.ForceLeave)
	for _, h := range hs {
		live := p.liveIn(p.group)
		if len(live) == 0 {
			p.say("operator", "cannot make %s leave: no server runs", h.name)
			continue
		}
		d.fire()
		if err := live[0].proc.core.ForceLeave(live[0].proc.now(), h.name, st.Named["prune"] == "1"); err != nil {
			p.say("operator", "cannot make %s leave: %v", h.name, err)
			continue
		}
		d.effect()
		h.leaving = true // so the catalog forgets it
		live[0].proc.carryOut()
	}
	return nil
}

// demote lets an operator remove servers from the cluster, whether or not they
// are running. The request goes through the first running server of the group.
func (p *player) demote(st scenario.Step) error {
	hs, err := p.hostsOf(st.Args[0])
	if err != nil {
		return err
	}
	for _, h := range hs {
		h.demoted = true
		down, life := h.proc == nil, h.life
		p.operatorSays(p.inject(fault.Demote), "take out "+h.name, server.RemovePeerCommand(h.id, ""), func() {
			h.removedWhileDown = down && h.life == life
		})
	}
	return nil
}

// transfer lets an operator hand the leadership to a server.
func (p *player) transfer(st scenario.Step) error {
	hs, err := p.hostsOf(st.Args[0])
	if err != nil {
		return err
	}
	for _, h := range hs {
		p.operatorSays(p.inject(fault.Transfer), "make "+h.name+" lead", server.TransferCommand(h.id), func() {})
	}
	return nil
}

// operatorSays sends an operator's command through the first running server. It
// calls done if the command succeeds.
func (p *player) operatorSays(d *injection, what string, cmd []byte, done func()) {
	live := p.liveIn(p.group)
	if len(live) == 0 {
		p.say("operator", "cannot %s: no server runs", what)
		return
	}
	d.fire()
	live[0].proc.submit(cmd, func(a server.Answer) {
		switch {
		case a.Err != nil:
			p.say("operator", "cannot tell whether it could %s: %v", what, a.Err)
		case !a.Result.OK:
			p.say("operator", "cannot %s: %s", what, a.Result.Err)
		default:
			d.effect()
			p.say("operator", "could %s", what)
			done()
		}
	})
}
