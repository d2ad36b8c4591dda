package command

import (
	"flag"
	"time"

	"praetor/sim/random"
	"praetor/sim/search"
)

// search plays random scenarios until one fails or enough were played.
func (c Command) search(args []string) error {
	s := search.Search{Program: c.Program}
	fs := flag.NewFlagSet("search", flag.ContinueOnError)
	fs.SetOutput(c.Out)
	fs.Uint64Var(&s.Seeds, "seeds", 100, "how many runs")
	fs.Uint64Var(&s.From, "from", 1, "the first seed")
	seconds := fs.Float64("seconds", 0, "stop after so much real time; 0: do not")
	fs.BoolVar(&s.Twice, "twice", false, "play each one twice")
	fs.BoolVar(&s.KeepGoing, "keep-going", false, "go on after a failure")
	asJSON := fs.Bool("json", false, "write the outcome as one JSON object")
	fs.IntVar(&s.Workers, "workers", 0, "how many runs at once; 0: one for each core")
	only := fs.String("only", "all", "what the faults aim at: "+random.FocusNames)
	if err := ParseOptions(fs, args); err != nil {
		return err
	}
	var err error
	if s.Focus, err = random.ParseFocus(*only); err != nil {
		return err
	}
	s.Limit, s.Progress = time.Duration(*seconds*float64(time.Second)), c.Progress
	s.Run()
	report := s.Report
	if *asJSON {
		report = s.ReportJSON
	}
	if err := report(c.Out); err != nil {
		return err
	}
	if s.Failed() {
		return ErrFailed
	}
	return nil
}
