package workload

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/sim/check"
	"praetor/sim/kernel"
	"praetor/sim/model"
	"praetor/sim/scenario"
)

// A user is a randomized workload that sends commands of every kind to random servers.
// It neither waits for responses nor interprets them; package model checks them.
type user struct {
	*Set
	name         string
	group        int
	rand         *rand.Rand
	historyRand  *rand.Rand    // nil unless the user sends history commands
	maxPause     time.Duration // maximum pause between bursts of commands
	doesRestores bool
	backup       []byte // saved but not yet restored
	stopped      bool
}

// StartUsers runs the "users" step, which starts clients that submit random commands.
func (s *Set) StartUsers(st scenario.Step) error {
	n, err := strconv.Atoi(st.Args[0])
	if err != nil || n < 1 || n > 1000 {
		return fmt.Errorf("%q is not a number from 1 to 1000", st.Args[0])
	}
	think, err := st.Duration("think", 500*time.Millisecond)
	if err != nil {
		return err
	}
	s.check.Stores.Model()
	for range n {
		name := fmt.Sprintf("u%d", len(s.users)+1)
		u := &user{
			Set: s, name: name, group: s.world.Group(), rand: kernel.Stream(s.seed, "user "+name),
			maxPause: think, doesRestores: st.Named["restores"] == "1",
		}
		if s.History {
			u.historyRand = kernel.Stream(s.seed, "history "+name)
		}
		s.users = append(s.users, u)
		u.next()
	}
	return nil
}

// next sends up to four commands concurrently so that servers apply them in one batch.
func (u *user) next() {
	if u.stopped {
		return
	}
	u.world.After(kernel.Uniform(u.rand, time.Millisecond, u.maxPause), u.next)
	servers := u.runningServersIn(u.group)
	if len(servers) == 0 {
		return
	}
	via := servers[u.rand.IntN(len(servers))]
	if u.doesRestores && u.rand.IntN(20) == 0 {
		u.saveOrRestore(via)
		return
	}
	if v := view(via); u.rand.IntN(20) == 0 { // not modeled; checked only by comparing servers
		config := v.AutopilotConfig()
		config.MaxTrailingLogs = 250 + u.rand.Uint64N(3)
		u.world.Submit(via.Agent(), state.CASAutopilotCommand(config,
			v.Autopilot.ModifyIndex), func(server.Response) {})
	}
	for n := 1 + u.rand.IntN(4); n > 0 && via.Agent() != nil; n-- {
		u.submit(via.Agent(), model.Draw(u.rand, view(via)))
	}
	if u.historyRand != nil && u.historyRand.IntN(3) == 0 && via.Agent() != nil {
		u.submit(via.Agent(), model.DrawHistory(u.historyRand, view(via)))
	}
}

func (u *user) submit(agent check.Agent, c model.Command) {
	u.check.Stores.Submits(c)
	command := c.Encode()
	u.world.Submit(agent, command, func(resp server.Response) {
		u.world.LogEvent(u.name, commandResult{c, resp})
		if resp.Err == nil {
			u.check.Stores.Result(agent, command, resp.Result)
		}
	})
}

// saveOrRestore alternates between saving a backup of a server's state and restoring
// it.
func (u *user) saveOrRestore(via check.Host) {
	if u.backup == nil {
		var saved bytes.Buffer
		state.SaveState(&saved, view(via)) // writing to a buffer cannot fail
		u.backup = saved.Bytes()
		return
	}
	u.world.Restore(u.name, via, u.backup)
	u.backup = nil
}

// Flood runs the "flood" step, which writes thousands of keys and then deletes them as
// a tree. The store uses a different code path to delete that many keys.
func (s *Set) Flood(scenario.Step) error {
	servers := s.runningServersIn(s.world.Group())
	if len(servers) == 0 {
		s.world.Logf("--", "flood does nothing: no server is running")
		return nil
	}
	for _, c := range model.Flood() {
		if via := servers[0].Agent(); via != nil {
			s.world.Submit(via, c.Encode(), func(server.Response) {})
		}
	}
	return nil
}

// commandResult is the trace event for a completed user command.
type commandResult struct {
	command model.Command
	resp    server.Response
}

func (c commandResult) String() string {
	if c.resp.Err != nil {
		return fmt.Sprintf("%v: %v", c.command, c.resp.Err)
	}
	return fmt.Sprintf("%v: %s at index %d", c.command, model.OutcomeOf(c.resp.Result).Status, c.resp.Result.Index)
}

func (c commandResult) AddToHash(h Hash) { h.Mix(c.resp.Result.Index) }
