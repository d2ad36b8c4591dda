package command

import (
	"flag"
	"fmt"
	"time"

	"praetor/sim/experiment"
	"praetor/sim/scenario"
	"praetor/sim/world"
)

// benchScenario is a scenario with three servers, three clients, and no faults.
const benchScenario = "servers 3 expect=3\nexpect leader within 5s\nclients 3 think=10ms\nwait 60s\nquiet 10s\n"

// bench measures the simulator's speed, first with servers and clients under load and
// all invariants checked, and then with gossip-only pools.
func (c Command) bench(args []string) error {
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	fs.SetOutput(c.Out)
	members := fs.Int("members", 1000, "size of the largest gossip pool; 10000 members need 14 GB of memory")
	if err := ParseOptions(fs, args); err != nil {
		return err
	}
	s, err := scenario.Parse("bench", benchScenario)
	if err != nil {
		return err
	}
	start := time.Now()
	r, err := world.Play(s, world.Options{Seed: 1})
	if err != nil {
		return err
	}
	if r.Failure != nil {
		return r.Failure
	}
	fmt.Fprintf(c.Out, "%d events, %.0f virtual s, %s\n",
		r.Counts.Events, r.Virtual.Seconds(), formatSpeed(r.Counts.Events, r.Virtual, time.Since(start)))
	var sizes []int
	for n := 10; n <= *members; n *= 10 {
		sizes = append(sizes, n)
	}
	experiment.GossipCost(c.Out, sizes, func() time.Duration { return time.Since(start) })
	return nil
}

// table prints the named table, or lists all tables if no name is given.
func (c Command) table(args []string) error {
	if len(args) == 0 {
		for _, t := range experiment.Tables {
			fmt.Fprintf(c.Out, "%-20s %s\n", t.Name, t.Title)
		}
		return nil
	}
	for _, t := range experiment.Tables {
		if t.Name == args[0] {
			out := c.startProgress("measuring " + t.Name)
			defer out.stop()
			t.Write(out, t.Trials)
			return nil
		}
	}
	return fmt.Errorf("sim table: unknown table %q; run \"sim table\" for a list", args[0])
}
