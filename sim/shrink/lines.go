package shrink

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// timeOf returns the time in a line's "at" prefix, or 0 if it has none.
func timeOf(line string) time.Duration {
	words := strings.Fields(line)
	if len(words) < 3 || words[0] != "at" {
		return 0
	}
	d, err := time.ParseDuration(words[1])
	if err != nil {
		return 0
	}
	return d
}

// stepOf returns a line without its "at" prefix.
func stepOf(line string) string {
	if timeOf(line) == 0 {
		return line
	}
	return strings.Join(strings.Fields(line)[2:], " ")
}

// withTime returns line with its "at" prefix set to the given time.
func withTime(line string, at time.Duration) string {
	return fmt.Sprintf("at %v %s", at, stepOf(line))
}

// serversLine matches the line that starts servers n1 to nN.
var serversLine = regexp.MustCompile(`^servers (\d+) expect=\d+(.*)$`)

// serverName matches the name of one of those servers.
var serverName = regexp.MustCompile(`\bn(\d+)\b`)

// fewerServers tries smaller clusters. Steps that refer to a removed server are either
// dropped or redirected to a remaining one.
func (s *shrinker) fewerServers() {
	lineIndex := slices.IndexFunc(s.lines, serversLine.MatchString)
	if lineIndex < 0 {
		return
	}
	m := serversLine.FindStringSubmatch(s.lines[lineIndex])
	count, _ := strconv.Atoi(m[1])
	var candidates [][]string
	for n := 1; n < count; n++ {
		for skip := range count - n + 1 {
			candidates = append(candidates, s.keepServers(lineIndex, n, count, skip, m[2]))
		}
		candidates = append(candidates, s.mergeServers(lineIndex, n, m[2]))
	}
	s.keepFirstFailing(len(candidates), s.seedsFor(len(candidates)), func(i int) []string { return candidates[i] })
}

// keepServers returns the scenario with only n of its count servers, namely those after
// the first skip. It renames them to n1 and up, and drops the steps that refer to the
// others. lineIndex is the index of the "servers" line.
func (s *shrinker) keepServers(lineIndex, n, count, skip int, options string) []string {
	var lines []string
	for i, line := range s.lines {
		if i == lineIndex {
			lines = append(lines, fmt.Sprintf("servers %d expect=%d%s", n, n, options))
			continue
		}
		drop := false
		line = serverName.ReplaceAllStringFunc(line, func(name string) string {
			k, _ := strconv.Atoi(name[1:])
			if k > count {
				return fmt.Sprintf("n%d", k-count+n) // a server that joins later
			}
			k -= skip
			drop = drop || k < 1 || k > n
			return fmt.Sprintf("n%d", k)
		})
		if !drop {
			lines = append(lines, line)
		}
	}
	return lines
}

// mergeServers returns the scenario with n servers, redirecting the steps for the
// removed servers to the remaining ones.
func (s *shrinker) mergeServers(lineIndex, n int, options string) []string {
	lines := slices.Clone(s.lines)
	lines[lineIndex] = fmt.Sprintf("servers %d expect=%d%s", n, n, options)
	for i, line := range lines {
		lines[i] = serverName.ReplaceAllStringFunc(line, func(name string) string {
			k, _ := strconv.Atoi(name[1:])
			return fmt.Sprintf("n%d", (k-1)%n+1)
		})
	}
	return lines
}

// dropArguments removes the arguments that the failure does not depend on.
func (s *shrinker) dropArguments() {
	for i := 0; i < len(s.lines); i++ {
		for w := 1; w < len(strings.Fields(s.lines[i])) && !s.expired(); {
			words := strings.Fields(s.lines[i])
			if !strings.Contains(words[w], "=") {
				w++
				continue
			}
			if !s.try(s.withLine(i, strings.Join(slices.Delete(words, w, w+1), " "))) {
				w++
			}
		}
	}
}

// withLine returns a copy of the scenario with line i replaced.
func (s *shrinker) withLine(i int, line string) []string {
	lines := slices.Clone(s.lines)
	lines[i] = line
	return lines
}

// removeIdleTime shortens the gaps between steps that are longer than minGap.
func (s *shrinker) removeIdleTime(minGap time.Duration) {
	var last time.Duration
	for i := 0; i < len(s.lines) && !s.expired(); i++ {
		at := timeOf(s.lines[i])
		if at-last <= minGap {
			last = max(last, at)
			continue
		}
		gaps := []time.Duration{0, 100 * time.Millisecond, time.Second, 2 * time.Second, (at - last) / 2}
		s.keepFirstFailing(len(gaps), 1, func(k int) []string {
			shift := at - last - gaps[k]
			if shift < time.Millisecond {
				return nil
			}
			lines := slices.Clone(s.lines)
			for j := i; j < len(lines); j++ {
				if t := timeOf(lines[j]); t > 0 {
					lines[j] = withTime(lines[j], max(t-shift, 1))
				}
			}
			return lines
		})
		last = timeOf(s.lines[i])
	}
}

// numericValue matches a duration, or a number after an equals sign.
var numericValue = regexp.MustCompile(`\b\d+(\.\d+)?(s|ms|us|µs|ns)\b|\b\d+m\d+(\.\d+)?s\b|=-?\d+\b`)

// roundValues replaces numbers with rounder ones.
func (s *shrinker) roundValues() {
	for i := 0; i < len(s.lines); i++ {
		for nth := 0; !s.expired(); nth++ {
			matches := numericValue.FindAllStringIndex(s.lines[i], -1)
			if nth >= len(matches) {
				break
			}
			line, from, to := s.lines[i], matches[nth][0], matches[nth][1]
			if mustStayExact(line[:from]) {
				continue
			}
			simpler := simplerThan(line[from:to])
			s.keepFirstFailing(len(simpler), 1, func(k int) []string {
				return s.withLine(i, line[:from]+simpler[k]+line[to:])
			})
		}
	}
}

// mustStayExact reports whether a number must not be rounded, given the prefix of the
// line up to that number. Servers with a lower bootstrap expect would form separate
// clusters, and a shorter timeout could expire; either would violate invariants without
// any bug.
func mustStayExact(prefix string) bool {
	verb, _, _ := strings.Cut(stepOf(prefix), " ")
	return strings.HasSuffix(prefix, "expect") || verb == "expect" ||
		verb == "quiet" || strings.HasSuffix(prefix, "within ")
}

// simplerThan returns simpler alternatives to value, simplest first.
func simplerThan(value string) (simpler []string) {
	if value[0] == '=' {
		n, err := strconv.Atoi(value[1:])
		if err != nil {
			return nil
		}
		for _, m := range []int{0, 1, n / 10 * 10, n / 2} {
			if v := fmt.Sprintf("=%d", m); m != n && (m < n || n < 0) && !slices.Contains(simpler, v) {
				simpler = append(simpler, v)
			}
		}
		return simpler
	}
	d, err := time.ParseDuration(value)
	if err != nil {
		return nil
	}
	for unit := 10 * time.Second; unit >= time.Microsecond; unit /= 10 {
		for _, to := range []time.Duration{d.Truncate(unit), d.Truncate(unit) + unit} {
			if to > 0 && to <= 2*d && significantDigits(to) < significantDigits(d) &&
				!slices.Contains(simpler, to.String()) {
				simpler = append(simpler, to.String())
			}
		}
	}
	return simpler
}

// significantDigits returns the number of significant digits in a duration.
func significantDigits(d time.Duration) int { return len(strings.TrimRight(strconv.Itoa(int(d)), "0")) }
