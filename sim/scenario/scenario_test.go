package scenario

import (
	"reflect"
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
		"servers 3 #three":                 "a comment needs a space",
		"servers 3\nexpect leadr":          `unknown expectation "leadr", did you mean "leader"?`,
		"servers 3\nexpect leader witin 3": `there is no option "witin", did you mean "within"?`,
		"sleep 5s":                         `there is no step "sleep", did you mean "wait"?`,
		"partition n1 n2,n3":               `did you mean "cut n1 n2,n3"?`,
		"partition n1":                     `did you mean "isolate n1"?`,
		"partition rign":                   `did you mean "ring"?` + "\nusage",
		"stop n1":                          `did you mean "kill n1"?`,
		"\xff\xfes\x00":                    `save it as UTF-8`,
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

func TestSynonymsNameVerbs(t *testing.T) {
	for word, others := range synonyms {
		for _, other := range others {
			if verbs[other] == nil {
				t.Errorf("%q suggests %q, which is not a step", word, other)
			}
		}
	}
}

func TestCommentsAndWhitespace(t *testing.T) {
	for line, want := range map[string]string{
		"wait 1s # settle":                    "wait 1s",
		"wait\t1s\t#\tsettle":                 "wait 1s",
		"wait 1s #":                           "wait 1s",
		`heal # a "quote`:                     "heal",
		"lose n1 -> n2 append #2 # the retry": "lose n1 -> n2 append #2",
		"when\tany leads #2:\theal # again":   "when any leads #2: heal",
		"put color #ff0000":                   "put color #ff0000",
		"put a# b":                            "put a# b",
		`put a 5" # inches`:                   `put a 5"`,
		"put a \"b #\tc\" # quoted":           "put a \"b #\tc\"",
	} {
		s, err := Parse("mine", "\uFEFF# A title.\r\n\r\nservers 3\r\n\t#no space\r\n"+line+"\r\n")
		if err != nil {
			t.Errorf("%q: %v", line, err)
		} else if st := s.Steps[1]; st.Text != want || st.Line != 5 || s.Title() != "A title." {
			t.Errorf("%q: got %q on line %d with the title %q, want %q", line, st.Text, st.Line, s.Title(), want)
		}
	}
}

func TestEventAliases(t *testing.T) {
	want := []Condition{{Who: "any", Kind: Campaigns, Nth: 1}, {Who: "it", Kind: StepsDown, Nth: 1}}
	for _, line := range []string{"when any campaigns, it steps-down: heal", "when any stands, it yields: heal"} {
		st, err := ParseStep(line)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(st.Trap.Conditions, want) {
			t.Errorf("%q has the conditions %+v, want %+v", line, st.Trap.Conditions, want)
		}
	}
}
