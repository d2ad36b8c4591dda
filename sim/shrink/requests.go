package shrink

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/sim/scenario"
	"praetor/sim/world"
)

// A workload is a line that stands for thousands of requests: of clients, of
// lockers, of the operator of services, of apps that look those up. What each of
// them asks for can be said as a step of its own.

// workloads are the steps that start one.
var workloads = []string{"clients", "lockers", "services", "lookups", "users"}

// workloadOf returns which workload a line starts, or "".
func workloadOf(line string) string {
	if verb, _, _ := strings.Cut(stepOf(line), " "); slices.Contains(workloads, verb) {
		return verb
	}
	return ""
}

// dropWorkloads drops all of them, or each: a run without them is short.
func (s *shrinker) dropWorkloads() {
	candidates := [][]string{slices.DeleteFunc(slices.Clone(s.lines), func(line string) bool { return workloadOf(line) != "" })}
	for i, line := range s.lines {
		if workloadOf(line) != "" {
			candidates = append(candidates, slices.Delete(slices.Clone(s.lines), i, i+1))
		}
	}
	if len(candidates) > 1 {
		s.keepFirstFailing(len(candidates), s.seedsFor(len(candidates)), func(i int) []string { return candidates[i] })
	}
}

// workloadLine is a line that starts a workload, with how many are at work.
var workloadLine = regexp.MustCompile(`^((?:at \S+ )?(?:` + strings.Join(workloads, "|") + `) )(\d+)(.*)$`)

// fewerClients tries workloads of fewer.
func (s *shrinker) fewerClients() {
	for i, line := range s.lines {
		if m := workloadLine.FindStringSubmatch(line); m != nil {
			count, _ := strconv.Atoi(m[2])
			s.keepFirstFailing(count-1, 1, func(k int) []string { return s.withLine(i, fmt.Sprint(m[1], k+1, m[3])) })
		}
	}
}

// nameRequests puts the requests that workloads made in their place, one a
// line, at its time: of a thousand requests two or three matter, and which they
// are is what the reader wants to know. If not all workloads can be told that
// way, those are that can.
func (s *shrinker) nameRequests() {
	if s.try(s.withNamedRequests("")) {
		return
	}
	for _, w := range workloads {
		s.try(s.withNamedRequests(w))
	}
}

// withNamedRequests returns the lines with the requests of a workload in its place, or nil if
// there is none; "" is all.
func (s *shrinker) withNamedRequests(workload string) []string {
	selected := func(line string) bool {
		w := workloadOf(line)
		return w != "" && (w == workload || workload == "")
	}
	if !slices.ContainsFunc(s.lines, selected) {
		return nil
	}
	all, done := s.requests(s.lines)
	requests := slices.DeleteFunc(all, func(line string) bool {
		return workload != "" && workload != workloadFor(line)
	})
	var lines []string
	for i, line := range s.lines {
		// What is asked for while a line waits goes in front of it: behind it, it
		// would be late. And so would be what comes next if the line waited as long.
		for len(requests) > 0 && (i >= len(done) || timeOf(requests[0]) <= done[i]) {
			lines, requests = append(lines, requests[0]), requests[1:]
		}
		if strings.HasPrefix(stepOf(line), "wait ") && i < len(done)-1 {
			line = withTime("wait 1ms", max(done[i]-time.Millisecond, 1))
		}
		if !selected(line) {
			lines = append(lines, line)
		}
	}
	return append(lines, requests...)
}

// workloadFor returns the workload that makes such requests.
func workloadFor(request string) string {
	switch verb, _, _ := strings.Cut(stepOf(request), " "); verb {
	case "session", "renew", "destroy", "acquire", "release":
		return "lockers"
	case "register", "deregister", "turn":
		return "services"
	case "lookup":
		return "lookups"
	}
	return "clients"
}

// requests plays the lines, and returns what workloads ask for meanwhile, and
// when each line was done.
func (s *shrinker) requests(lines []string) (requests []string, done []time.Duration) {
	if sc, err := scenario.Parse("shrunk", strings.Join(lines, "\n")); err == nil {
		world.Play(sc, world.Options{Seed: s.seed, Tamper: s.tamper, Requests: &requests, Done: &done})
	}
	return requests, done
}
