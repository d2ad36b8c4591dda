package shrink

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
)

// agentsLine matches the line that starts client agents a1 to aN.
var agentsLine = regexp.MustCompile(`^agents (\d+)(.*)$`)

// agentName matches the name of one of those agents.
var agentName = regexp.MustCompile(`\ba(\d+)\b`)

// fewerAgents tries smaller numbers of client agents, starting with none. Steps that
// refer to a removed agent are either dropped or redirected to a remaining one.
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

// withAgents returns the scenario with only the first n agents. Steps that refer to
// other agents are redirected to those n if renumber is set, and dropped otherwise.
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
