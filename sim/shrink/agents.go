package shrink

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
)

// agentsLine is the line that starts client agents a1 to aN.
var agentsLine = regexp.MustCompile(`^agents (\d+)(.*)$`)

// agentName is the name of an agent of that line.
var agentName = regexp.MustCompile(`\ba(\d+)\b`)

// fewerAgents tries fewer client agents, the fewest first: what was done to those
// that are no more is done to nobody, or to the others.
func (s *shrinker) fewerAgents() {
	at := slices.IndexFunc(s.lines, agentsLine.MatchString)
	if at < 0 {
		return
	}
	m := agentsLine.FindStringSubmatch(s.lines[at])
	count, _ := strconv.Atoi(m[1])
	var candidates [][]string
	for n := range count {
		candidates = append(candidates, s.withAgents(at, n, m[2], false))
		if n > 0 {
			candidates = append(candidates, s.withAgents(at, n, m[2], true))
		}
	}
	s.keepFirstFailing(len(candidates), s.seedsFor(len(candidates)), func(i int) []string { return candidates[i] })
}

// withAgents keeps the first n agents. What was done to the others is dropped, or
// done to those.
func (s *shrinker) withAgents(at, n int, joins string, renumber bool) (lines []string) {
	for i, line := range s.lines {
		drop := i == at && n == 0
		if i == at {
			line = fmt.Sprintf("agents %d%s", n, joins)
		} else {
			line = agentName.ReplaceAllStringFunc(line, func(name string) string {
				k, _ := strconv.Atoi(name[1:])
				drop = drop || k > n && !renumber
				return fmt.Sprintf("a%d", (k-1)%max(n, 1)+1)
			})
		}
		if !drop {
			lines = append(lines, line)
		}
	}
	return lines
}
