package command

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"time"

	"praetor/sim/random"
	"praetor/sim/shrink"
	"praetor/sim/world"
)

// shrink shrinks the random run for a seed, or a scenario file.
func (c Command) shrink(args []string) error {
	fs := flag.NewFlagSet("shrink", flag.ContinueOnError)
	fs.SetOutput(c.Out)
	seed := fs.Uint64("seed", 1, "seed of the failing run")
	only := fs.String("only", "all", "the -only value that search used: "+random.FocusNames)
	file := fs.String("f", "", "shrink this scenario instead of a random one")
	out := fs.String("o", "", "write the scenario to this file")
	seconds := fs.Float64("seconds", 60, "wall-clock time limit in seconds")
	asJSON := fs.Bool("json", false, "print the result as one JSON object")
	if err := ParseOptions(fs, args); err != nil {
		return err
	}
	focus, err := random.ParseFocus(*only)
	if err != nil {
		return err
	}
	scenario := random.Scenario(focus, *seed)
	if *file != "" {
		if scenario, err = c.load(*file, *seed); err != nil {
			return err
		}
	}
	r, err := shrink.Run(scenario, *seed, time.Duration(*seconds*float64(time.Second)), c.Progress)
	if err != nil {
		return err
	}
	if *asJSON {
		return json.NewEncoder(c.Out).Encode(r)
	}
	if *out == "" {
		_, err = fmt.Fprint(c.Out, r.Scenario)
		return err
	}
	if err := os.WriteFile(*out, []byte(r.Scenario), 0o644); err != nil {
		return err
	}
	fmt.Fprintf(c.Out, "%s: %s\nrun it with: %s run %s -seed %d\n",
		*out, r.Size, cmp.Or(c.Program, world.InRepository), *out, r.Seed)
	return nil
}
