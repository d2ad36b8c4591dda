package main

import (
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"praetor/internal/dev/hostile"
)

func TestEscape(t *testing.T) {
	for text, want := range map[string]string{
		"a\x1b[2J\x00\x7f\u009b": `a\x1b[2J\x00\x7f\u009b`,
		"a\tb\r\nc":              `a\tb\r\nc`,
		"\u202e\u2066\u2028":     `\u202e\u2066\u2028`,
		"\xff\xe2\x80":           `\xff\xe2\x80`,
	} {
		if got := escape(text); got != want {
			t.Errorf("escape(%q) = %s, want %s", text, got, want)
		}
	}
	for _, text := range []string{`C:\new "dir" 100%s`, "数据库 שלום café", "👩\u200d💻 ❤\ufe0f می\u200cشود", "a\u00a0b\ufffd"} {
		if got := escape(text); got != text {
			t.Errorf("escape(%q) = %q, want it unchanged", text, got)
		}
	}
}

func TestQuoteMarksEveryLineButTheFirst(t *testing.T) {
	for text, want := range map[string]escaped{
		"5\n":                "5\n",
		"a\tb\r\n\tc\n\nd\r": "a\\tb\n  | \tc\n  | \n  | d\\r",
	} {
		if got := quote(text); got != want {
			t.Errorf("quote(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestRulesAreMarkedOnlyIfALineLooksLikeAField(t *testing.T) {
	for rules, want := range map[string]string{
		"# see: x\nkey \"a:b\" {\n\tpolicy = \"read\"\n}\n": "Rules:\n# see: x\nkey \"a:b\" {\n\tpolicy = \"read\"\n}",
		"{\n  \"acl\": \"read\"\n}":                         "Rules:\n{\n  \"acl\": \"read\"\n}",
		"/*\n  Default Policy: deny\n*/":                    "Rules:\n| /*\n|   Default Policy: deny\n| */",
	} {
		var b textBlock
		if b.addText("Rules", rules); strings.Join(b.lines, "\n") != want {
			t.Errorf("rules %q print as %q, want %q", rules, b.lines, want)
		}
	}
}

func TestMonitorKeepsCharactersThatSpanTwoWrites(t *testing.T) {
	var out strings.Builder
	w := &lineWriter{out: output{&out}}
	for _, b := range []byte("é\u202e\nü\n") {
		w.Write([]byte{b})
	}
	if want := "é\\u202e\nü\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}

const hostileText = "x\x1b[2J\x7f\u009b\u202e\xff\tcell\rforged\n    undo: forged\nforged: 1"

// unescapedPattern matches hostileText where it controls the terminal, starts a line
// without a marker, or adds a cell to a row.
var unescapedPattern = regexp.MustCompile(`(?m)[\x00-\x08\x0b-\x1f\x7f-\x9f\x{202e}]|^\s*(undo: )?forged|  cell`)

// hostileAgents covers the branches that depend on a response.
var hostileAgents = []hostile.Agent{
	{Fail: true},
	{Bool: false},
	{Bool: true},
	{Bool: true, Fixed: map[string]string{"Type": "check", "From": "", "Error": "", "Level": "ok"}},
}

// withEachSwitch returns line, and line with each of its command's boolean flags.
func withEachSwitch(line []string) [][]string {
	cmd, args, _ := findCommand(line)
	lines, fs := [][]string{line}, flag.NewFlagSet(cmd.name, flag.ContinueOnError)
	cmd.defineFlags(&invocation{flags: fs})
	fs.VisitAll(func(f *flag.Flag) {
		if f.DefValue == "false" && f.Name != "log-json" && f.Name != "stale" {
			lines = append(lines, slices.Concat(strings.Fields(cmd.name), []string{"-" + f.Name}, args))
		}
	})
	return lines
}

func TestNoCommandPrintsUsersTextUnescaped(t *testing.T) {
	f := newFakeAgent(t)
	lines := append(sampleLines(), []string{"status", "web"}, []string{"history", "web"}, []string{"members", "-wan", "-check"},
		[]string{"force-leave", "-datacenter=dc2"}, []string{"catalog", "nodes", "-service=web"},
		[]string{"acl", "templated-policy", "read", "-name=" + strings.ToValidUTF8(hostileText, "\ufffd")})
	for _, agent := range hostileAgents {
		agent.Text = hostileText
		srv := httptest.NewServer(agent)
		defer srv.Close()
		f.addr = srv.Listener.Addr().String()
		for _, line := range lines {
			name := strings.Join(line, " ")
			if name == "kv get a/b" {
				line = []string{"kv", "get", "-detailed", "a/b"}
			}
			for _, line := range withEachSwitch(line) {
				out := f.runOnce(line, nil)
				if line[0] == "watch" || name == "kv export" {
					out.stdout = "" // JSON
				}
				if name == "kv get -recurse" && !slices.Contains(line, "-detailed") { // a pipe gets the values' lines
					out.stdout = strings.NewReplacer("\n", `\n`, "\t", `\t`).Replace(out.stdout)
				}
				text := out.stdout + out.stderr
				if strings.Contains(text, "the hostile agent") || strings.Contains(text, "decode response") {
					t.Errorf("%q needs a response in package hostile: %s", line, text)
				}
				if unescapedPattern.MatchString(text) || !utf8.ValidString(text) {
					t.Errorf("%q against %v prints unescaped text: %q", line, agent.Fixed, text)
				}
			}
		}
	}
}

func TestOutputForProgramsIsExact(t *testing.T) {
	f := newFakeAgent(t, []string{"kv", "put", "a\u202e", hostileText})
	for line, want := range map[string]string{
		"kv get a\u202e":               hostileText + "\n",
		"kv get -format=json a\u202e":  "\"a\u202e\"",
		"kv get -recurse":              "\tcell\\rforged\n    undo: forged\n",
		"kv export":                    "\"a\u202e\"",
		"watch -type=key -key=a\u202e": "\"a\u202e\"",
	} {
		if out := f.run(strings.Fields(line)); !strings.Contains(out.stdout, want) {
			t.Errorf("%s: want %q in %+v", line, want, out)
		}
	}
}

// Each use of raw is a decision that the output is for a program, or holds no user's text.
func TestRawOutputIsListed(t *testing.T) {
	want := "agent.go child.go completion.go kv.go kvexport.go main.go monitor.go output.go snapshot.go watch.go"
	names, _ := filepath.Glob("*.go")
	bypass := regexp.MustCompile(`\.raw\b|os\.Std(out|err)|fmt\.Print`)
	names = slices.DeleteFunc(names, func(name string) bool {
		text, err := os.ReadFile(name)
		return err == nil && (strings.HasSuffix(name, "_test.go") || !bypass.Match(text))
	})
	if got := fmt.Sprint(names); got != "["+want+"]" {
		t.Errorf("these files print without escaping: %s, want [%s]", got, want)
	}
}
