package world

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/sim/history"
	"praetor/sim/kernel"
	"praetor/sim/model"
	"praetor/sim/scenario"
)

// user is a program that sends random commands of every kind to any server. It does
// not wait for answers, and makes no sense of them: package model judges them.
type user struct {
	player   *player
	name     string
	group    int
	rand     *rand.Rand
	think    time.Duration // the longest time between two bursts of commands
	restores bool
	backup   []byte // that it has saved, and not restored yet
	stopped  bool
}

func (p *player) startUsers(st scenario.Step) error {
	n, err := strconv.Atoi(st.Args[0])
	if err != nil || n < 1 || n > 1000 {
		return fmt.Errorf("%q is not a number from 1 to 1000", st.Args[0])
	}
	think, err := st.Duration("think", 500*time.Millisecond)
	if err != nil {
		return err
	}
	p.check.Stores.Model()
	for range n {
		name := fmt.Sprintf("u%d", len(p.users)+1)
		u := &user{player: p, name: name, group: p.group, rand: kernel.Stream(p.seed, "user "+name), think: think, restores: st.Named["restores"] == "1"}
		p.users = append(p.users, u)
		u.next()
	}
	return nil
}

// next sends up to four commands at once, so that servers apply them in one batch.
func (u *user) next() {
	if u.stopped {
		return
	}
	u.player.after(kernel.Uniform(u.rand, time.Millisecond, u.think), u.next)
	live := u.player.liveIn(u.group)
	if len(live) == 0 {
		return
	}
	via := live[u.rand.IntN(len(live))]
	if u.restores && u.rand.IntN(20) == 0 {
		u.saveOrRestore(via)
		return
	}
	if v := via.proc.server.View(); u.rand.IntN(20) == 0 { // what the model leaves to the comparison of servers
		config := v.AutopilotConfig()
		config.MaxTrailingLogs = 250 + u.rand.Uint64N(3)
		via.proc.submit(state.CASAutopilotCommand(config, v.Autopilot.ModifyIndex), func(server.Answer) {})
	}
	for n := 1 + u.rand.IntN(4); n > 0 && via.proc != nil; n-- {
		p := via.proc
		c := model.Draw(u.rand, p.server.View())
		u.player.check.Stores.Submits(c)
		command := c.Encode()
		p.submit(command, func(a server.Answer) {
			u.player.note(u.name, commanded{c, a})
			if a.Err == nil {
				u.player.check.Stores.Result(p, command, a.Result)
			}
		})
	}
}

// saveOrRestore saves a backup of a server's state, and the next time restores it.
func (u *user) saveOrRestore(via *host) {
	p := u.player
	if u.backup == nil {
		var saved bytes.Buffer
		state.SaveState(&saved, via.proc.server.View()) // a buffer takes everything
		u.backup = saved.Bytes()
		return
	}
	p.restores++
	commands := model.Restore(uint64(p.restores), u.backup, 4096)
	u.backup = nil
	// To the rules for clients it is a deletion of all keys.
	op := &history.Op{Ask: history.Ask{Kind: history.DeleteTree}, Client: u.name, Via: via.name, Group: via.group, Begin: p.now}
	p.check.Begun(op)
	p.check.Restores([]*history.Op{op}, commands[len(commands)-1])
	p.say(u.name, "restores its backup")
	p.send(via, &restore{writes: []*history.Op{op}}, commands)
}

// flood writes so many keys that the store treats their deletion in another way.
func (p *player) flood(scenario.Step) error {
	live := p.liveIn(p.group)
	if len(live) == 0 {
		p.say("--", "flood does nothing: no server runs")
		return nil
	}
	for _, c := range model.Flood() {
		if via := live[0].proc; via != nil {
			via.submit(c.Encode(), func(server.Answer) {})
		}
	}
	return nil
}

// commanded is the end of a user's command, for the trace.
type commanded struct {
	command model.Command
	answer  server.Answer
}

func (c commanded) String() string {
	if c.answer.Err != nil {
		return fmt.Sprintf("%v: %v", c.command, c.answer.Err)
	}
	return fmt.Sprintf("%v: %s at index %d", c.command, model.OutcomeOf(c.answer.Result).Status, c.answer.Result.Index)
}

func (c commanded) mix(t *trace) { t.mix(c.answer.Result.Index) }
