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
	lineIndex := slices.IndexFunc(s.lines, agentsLine.MatchString)
	if lineIndex < 0 {
		return
	}
	m := agentsLine.FindStringSubmatch(s.lines[lineIndex])
	count, _ := strconv.Atoi(m[1])
	var candidates [][]string
	for n := range count {
		candidates = append(candidates, s.withAgents(lineIndex, n, m[2], false))
		if n > 0 {
			candidates = append(candidates, s.withAgents(lineIndex, n, m[2], true))
		}
	}
	s.keepFirstFailing(len(candidates), s.seedsFor(len(candidates)), func(i int) []string { return candidates[i] })
}

// withAgents returns the scenario with only the first n agents. lineIndex is the index
// of the "agents" line. Steps that refer to other agents are redirected to those n if
// renumber is set, and dropped otherwise.
func (s *shrinker) withAgents(lineIndex, n int, options string, renumber bool) (lines []string) {
	for i, line := range s.lines {
		drop := i == lineIndex && n == 0
		if i == lineIndex {
			line = fmt.Sprintf("agents %d%s", n, options)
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
