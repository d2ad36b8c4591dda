package story

import (
	"fmt"
	"strings"
)

// textWidth estimates the width of a label in pixels.
func textWidth(s string) (width float64) {
	for _, r := range s {
		switch {
		case strings.ContainsRune(` .,:;'"-fijlrt`, r):
			width += 4.2
		case strings.ContainsRune("mwMW…", r):
			width += 10.8
		default:
			width += 7.4
		}
	}
	return width
}

// messageLabel returns a label of one or two words for a message, or "" if it needs
// none.
func messageLabel(e *Event) string {
	a := &e.About
	if a.Topic == "exchange" {
		return "TCP"
	}
	if request, ok := strings.CutPrefix(e.Text, "request: "); ok {
		return truncate(request, 20)
	}
	if a.Topic == "forward" && a.Label == "" {
		word, _, _ := strings.Cut(e.Text, " ")
		return strings.TrimSuffix(word, ":")
	}
	if a.Topic != "raft" || a.Label != "" {
		return a.Label
	}
	text := raftMessage(e)
	word, rest, _ := strings.Cut(text, " ")
	switch {
	case word == "append" && a.First > 0:
		return "append " + formatIndexRange(a.First, a.Last)
	case word == "append":
		_, commit, _ := strings.Cut(text, "commit ")
		return "commit " + commit
	case word == "pre-vote":
		return text
	case word == "vote":
		return rest // yes or no
	case word == "match", word == "no":
		n, _, _ := strings.Cut(rest, ",")
		return word + " " + n
	case word == "read":
		return text
	}
	return word
}

// raftMessage returns the text of a Raft message without its hosts and term, such as
// "vote yes".
func raftMessage(e *Event) string {
	_, text, _ := strings.Cut(e.Text, " term ")
	_, text, _ = strings.Cut(text, " ")
	return text
}

// formatIndexRange formats a range of log indexes as "5" or "5-7".
func formatIndexRange(first, last uint64) string {
	if first >= last {
		return fmt.Sprint(last)
	}
	return fmt.Sprintf("%d-%d", first, last)
}

// barLabel returns the label for a client request and its response.
func barLabel(b bar) string {
	request := b.request.Text
	if !strings.HasPrefix(request, "get") { // a read's result depends on the server, so keep "via"
		request, _, _ = strings.Cut(request, " via ")
	}
	request = truncate(request, 36)
	switch {
	case b.response == nil:
		return request + ": no response"
	case b.response.About.Label != "":
		return request + ": " + truncate(b.response.About.Label, 28)
	case b.response.About.Failed:
		_, outcome, _ := strings.Cut(b.response.Text, ": ")
		outcome, _, _ = strings.Cut(outcome, ":")
		return request + ": " + outcome
	case strings.HasPrefix(request, "get"), strings.HasPrefix(request, "query"):
		_, got, _ := strings.Cut(b.response.Text, ": ")
		got, _, _ = strings.Cut(got, " at index")
		return request + ": " + truncate(got, 20)
	}
	return fmt.Sprintf("%s: ok at %d", request, b.response.About.Last)
}

// truncate shortens s to at most n characters.
func truncate(s string, n int) string {
	if r := []rune(s); len(r) > n {
		return string(r[:n-1]) + "…"
	}
	return s
}

// eventLabel returns the label shown above a host's lifeline for an event.
func eventLabel(r *Record, e *Event) string {
	switch e.Kind {
	case Campaign:
		return "campaigns"
	case Vote:
		return "votes " + strings.TrimPrefix(strings.Split(e.Text, " in term")[0], "votes for ")
	case Lead:
		return fmt.Sprintf("leads term %d", e.About.Term)
	case StepDown:
		return "steps down"
	case Truncate:
		return fmt.Sprintf("truncates from %d", e.About.First)
	case Snapshot:
		return fmt.Sprintf("snapshot %d", e.About.Last)
	case Crash:
		return "crash"
	case Stop:
		return "stops"
	case Start:
		return "start"
	case Wipe:
		return "loses its disk"
	}
	return e.About.Label
}
