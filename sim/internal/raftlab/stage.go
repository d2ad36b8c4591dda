// Package raftlab is the judge of "sim lab raft", and the command "sim small". It runs
// an implementation of [smallraft.Node] in the simulator of package smallsim.
//
//	judge.go    tests the stages in order, and reports a failure
//	stage.go    the three stages and their tests
//	random.go   generates random scenarios
//	shrink.go   reduces a failing scenario
//	command.go  plays a scenario file, and draws it
//	main.go     the main function of the reader's program
//	scenarios   each stage's handwritten scenarios, one per rule
//
// The tests check the judge itself. Correct implementations of different designs
// (testdata/correct) must pass, and each mistake in testdata/mistakes.txt must fail.
package raftlab

import (
	"embed"
	"fmt"
	"io/fs"
	"iter"
	"path"
	"regexp"
	"strconv"
	"strings"

	"praetor/sim/internal/smallsim"
	"praetor/sim/scenario"
	"praetor/sim/story"
)

// A stage adds requirements to the stages before it.
type stage int

const (
	elections   stage = iota // the network fails
	replication              // clients send commands
	persistence              // servers crash and restart
)

var stageNames = []string{"elections", "replication", "persistence"}

func (s stage) String() string { return stageNames[s] }

// Each handwritten scenario runs with many seeds, because some play their story only if
// particular servers win the elections, which happens in about one run of ten.
const firstSeeds, moreSeeds = 10, 60

//go:embed scenarios
var scenarioFiles embed.FS

// scenarios returns the stage's handwritten scenarios, simplest first.
func (s stage) scenarios() (list []*scenario.Scenario) {
	files, _ := fs.Glob(scenarioFiles, path.Join("scenarios", s.String(), "*.txt")) // the pattern is valid
	for _, file := range files {
		text, _ := scenarioFiles.ReadFile(file) // Glob found it
		_, name, _ := strings.Cut(strings.TrimSuffix(path.Base(file), ".txt"), "-")
		list = append(list, mustParse(name, expand(string(text))))
	}
	return list
}

// repetition matches a line such as "20 times: bounce n1; wait 1s".
var repetition = regexp.MustCompile(`(?m)^(\d+) times: (.*)\n`)

// expand writes out the repetitions in a handwritten scenario.
func expand(text string) string {
	return repetition.ReplaceAllStringFunc(text, func(line string) string {
		m := repetition.FindStringSubmatch(line)
		n, _ := strconv.Atoi(m[1]) // it consists of digits
		return strings.Repeat(strings.ReplaceAll(m[2], "; ", "\n")+"\n", n)
	})
}

func mustParse(name, text string) *scenario.Scenario {
	s, err := scenario.Parse(name, text)
	if err != nil {
		panic(err) // the judge's own scenarios are tested
	}
	return s
}

// A run is a scenario and a seed, which together determine everything that happens.
type run struct {
	scenario *scenario.Scenario
	seed     uint64
}

// A test is a series of runs that the judge reports as one line.
type test struct {
	name string
	runs iter.Seq[run]
}

// tests returns the stage's tests. All scenarios get a few seeds before any gets many,
// so that a mistake is reported by the scenario that is about it.
func (s stage) tests(randomRuns int) (list []test) {
	scenarios := s.scenarios()
	for _, sc := range scenarios {
		list = append(list, test{sc.Name, runs(1, firstSeeds, func(int) *scenario.Scenario { return sc })})
	}
	return append(list,
		test{fmt.Sprintf("each of these with %d more seeds", moreSeeds),
			runs(firstSeeds+1, moreSeeds*len(scenarios), func(seed int) *scenario.Scenario {
				return scenarios[seed%len(scenarios)]
			})},
		test{fmt.Sprintf("random faults, seeds 1 to %d", randomRuns), runs(1, randomRuns, s.randomScenario)})
}

// runs yields n runs with consecutive seeds.
func runs(from, n int, scenarioFor func(seed int) *scenario.Scenario) iter.Seq[run] {
	return func(yield func(run) bool) {
		for i := 0; i < n && yield(run{scenarioFor(from + i), uint64(from + i)}); i++ {
		}
	}
}

// violation plays one of the judge's own scenarios, and returns what went wrong or nil.
func (r run) violation(newNode smallsim.Constructor) *story.Violation {
	result, err := smallsim.Run(r.scenario, smallsim.Options{New: newNode, Seed: r.seed})
	if err != nil {
		panic(err) // the judge's own scenarios are tested
	}
	return result.Violation
}
