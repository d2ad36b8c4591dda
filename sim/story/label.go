package story

import (
	"fmt"
	"strings"
)

// textWidth estimates how wide a label is, in pixels.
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

// messageLabel returns what a message says in a word or two, or "" for those
// that need no label.
func messageLabel(e *Event) string {
	a := &e.About
	if a.Topic == "exchange" {
		return "TCP"
	}
	if request, ok := strings.CutPrefix(e.Text, "asks: "); ok {
		return truncate(request, 20)
	}
	if a.Topic == "forward" && a.Label == "" {
		word, _, _ := strings.Cut(e.Text, " ")
		return strings.TrimSuffix(word, ":")
	}
	if a.Topic != "raft" {
		return a.Label
	}
	_, text, _ := strings.Cut(e.Text, " term ")
	_, text, _ = strings.Cut(text, " ")
	word, rest, _ := strings.Cut(text, " ")
	switch {
	case word == "append" && a.First > 0:
		return "append " + span(a.First, a.Last)
	case word == "append":
		_, commit, _ := strings.Cut(text, "commit ")
		return "commit " + commit
	case strings.HasSuffix(word, "vote"):
		return rest // yes or no
	case word == "match", word == "no":
		n, _, _ := strings.Cut(rest, ",")
		return word + " " + n
	case word == "read":
		return text
	}
	return word
}

// span returns "5" or "5-7".
func span(first, last uint64) string {
	if first >= last {
		return fmt.Sprint(last)
	}
	return fmt.Sprintf("%d-%d", first, last)
}

// barLabel returns what a client asked and was told.
func barLabel(b bar) string {
	request := b.request.Text
	if !strings.HasPrefix(request, "get") { // what a read finds depends on who is asked
		request, _, _ = strings.Cut(request, " via ")
	}
	request = truncate(request, 36)
	switch {
	case b.response == nil:
		return request + ": no answer"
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

// truncate cuts a text to so many signs.
func truncate(s string, n int) string {
	if r := []rune(s); len(r) > n {
		return string(r[:n-1]) + "…"
	}
	return s
}

// eventLabel returns the word for an event that is written above the line of a
// host.
func eventLabel(r *Record, e *Event) string {
	switch e.Kind {
	case Stand:
		return "stands"
	case Vote:
		return "votes " + strings.TrimPrefix(strings.Split(e.Text, " in term")[0], "votes for ")
	case Lead:
		return fmt.Sprintf("leads term %d", e.About.Term)
	case Yield:
		return "yields"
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
	}
	return e.About.Label
}
