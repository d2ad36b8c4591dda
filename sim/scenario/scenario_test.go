package scenario

import (
	"strings"
	"testing"
)

func TestParseErrorsSuggestClosestWord(t *testing.T) {
	for text, want := range map[string]string{
		"serers 3":                         `there is no step "serers", did you mean "servers"?`,
		"when any leeds: heal":             `unknown event "leeds", did you mean "leads"?`,
		"get a value=1 value=2":            `value is given twice`,
		"expect leader within 1s for 1s":   `either within or for`,
		"server 3":                         `"3" is not a name`,
		"servers 3\nget a vaule=2":         `line 2: "get a vaule=2": there is no option "vaule", did you mean "value"?`,
		"servers 3\nclients 2 kyes=3":      `there is no option "kyes", did you mean "keys"?`,
		"servers 3\nget a mode=stal":       `mode: "stal" is not default or consistent or stale, did you mean "stale"?`,
		"servers 3\nisolate lead":          `there is no host lead, did you mean "leader"?`,
		"servers 3\nexpect leadr":          `unknown expectation "leadr", did you mean "leader"?`,
		"servers 3\nexpect leader witin 3": `there is no option "witin", did you mean "within"?`,
		"servers 3\ncut n1":                `HOSTS is missing`,
		"servers 3\nwait long":             `"long" is not a duration`,
		"servers 3\nwhen n4 leads: heal":   `there is no host n4`,
		"servers 3\nwhen n1 leads: heel":   `there is no step "heel", did you mean "heal"?`,
	} {
		if _, err := Parse("mine", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%q) error = %v, want %s", text, err, want)
		}
	}
}

func TestUsageFitsIn80Columns(t *testing.T) {
	for line := range strings.Lines(Usage()) {
		if len(strings.TrimSuffix(line, "\n")) > 80 {
			t.Errorf("line has %d characters, want at most 80: %s", len(line), line)
		}
	}
}
