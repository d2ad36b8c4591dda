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

// A workload is one line that generates thousands of requests, from key-value clients,
// clients that compete for locks ("lockers"), operators that register services, or
// applications that look up services. Each of those requests can be written as a step
// of its own.

// workloadVerbs lists the verbs that start a workload.
var workloadVerbs = []string{"clients", "lockers", "services", "lookups", "users"}

// workloadOf returns the workload that a line starts, or "".
func workloadOf(line string) string {
	if verb, _, _ := strings.Cut(stepOf(line), " "); slices.Contains(workloadVerbs, verb) {
		return verb
	}
	return ""
}

// dropWorkloads tries to drop all workloads, and then each one alone. Runs without
// workloads are much faster.
func (s *shrinker) dropWorkloads() {
	candidates := [][]string{
		slices.DeleteFunc(slices.Clone(s.lines), func(line string) bool { return workloadOf(line) != "" }),
	}
	for i, line := range s.lines {
		if workloadOf(line) != "" {
			candidates = append(candidates, slices.Delete(slices.Clone(s.lines), i, i+1))
		}
	}
	if len(candidates) > 1 {
		s.keepFirstFailing(len(candidates), s.seedsFor(len(candidates)), func(i int) []string { return candidates[i] })
	}
}

// workloadLine matches a line that starts a workload, and captures its number of
// workers.
var workloadLine = regexp.MustCompile(`^((?:at \S+ )?(?:` + strings.Join(workloadVerbs, "|") + `) )(\d+)(.*)$`)

// fewerClients tries smaller numbers of workers for each workload.
func (s *shrinker) fewerClients() {
	for i, line := range s.lines {
		if m := workloadLine.FindStringSubmatch(line); m != nil {
			count, _ := strconv.Atoi(m[2])
			s.keepFirstFailing(count-1, 1, func(k int) []string { return s.withLine(i, fmt.Sprint(m[1], k+1, m[3])) })
		}
	}
}

// nameRequests replaces workloads with one timed line for each request that they made.
// Typically the failure needs only two or three requests in a thousand, and the reader
// wants to know which. If the failure disappears when all workloads are replaced,
// nameRequests tries each workload separately.
func (s *shrinker) nameRequests() {
	if s.try(s.withNamedRequests("")) {
		return
	}
	for _, w := range workloadVerbs {
		s.try(s.withNamedRequests(w))
	}
}

// withNamedRequests returns the scenario with a workload replaced by its requests, or
// nil if the scenario does not have that workload. An empty name selects all workloads.
func (s *shrinker) withNamedRequests(workload string) []string {
	selected := func(line string) bool {
		w := workloadOf(line)
		return w != "" && (w == workload || workload == "")
	}
	if !slices.ContainsFunc(s.lines, selected) {
		return nil
	}
	all, finishTimes := s.requests(s.lines)
	requests := slices.DeleteFunc(all, func(line string) bool {
		return workload != "" && workload != workloadForRequest(line)
	})
	var lines []string
	for i, line := range s.lines {
		// A request made while a line was waiting must go before that line, or it would
		// run late. A "wait" is rewritten to end at its original time for the same
		// reason.
		for len(requests) > 0 && (i >= len(finishTimes) || timeOf(requests[0]) <= finishTimes[i]) {
			lines, requests = append(lines, requests[0]), requests[1:]
		}
		if strings.HasPrefix(stepOf(line), "wait ") && i < len(finishTimes)-1 {
			line = withTime("wait 1ms", max(finishTimes[i]-time.Millisecond, 1))
		}
		if !selected(line) {
			lines = append(lines, line)
		}
	}
	return append(lines, requests...)
}

// workloadForRequest returns the workload that makes the given kind of request.
func workloadForRequest(request string) string {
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

// requests runs a scenario and returns the requests that its workloads made and the
// time at which each line finished.
func (s *shrinker) requests(lines []string) (requests []string, finishTimes []time.Duration) {
	if sc, err := scenario.Parse("shrunk", strings.Join(lines, "\n")); err == nil {
		world.Play(sc, world.Options{Seed: s.seed, Tamper: s.tamper, Requests: &requests, Done: &finishTimes})
	}
	return requests, finishTimes
}
