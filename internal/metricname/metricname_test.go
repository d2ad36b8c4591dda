package metricname

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"praetor/internal/dev/script"
)

func TestRules(t *testing.T) {
	for _, test := range []struct {
		prefix, filters string
		byDefault       bool
		want            string
	}{
		{"consul", "", true, "consul.raft.apply"},
		{"shop", "", true, "shop.raft.apply"},
		{"", "", true, "raft.apply"},
		{"consul", "", false, ""},
		{"consul", "+consul.raft", false, "consul.raft.apply"},
		{"consul", "+consul.raft.a -consul.raft", true, "consul.raft.apply"},
		{"consul", "+consul -consul.raft", true, ""},
		{"consul", "+consul.raft -consul.raft", true, ""},
		{"consul", "-consul.raft +consul.raft", true, ""},
		{"shop", "-consul", true, "shop.raft.apply"},
		{"shop", "-shop.raft", true, ""},
	} {
		r := Rules{test.prefix, strings.Fields(test.filters), test.byDefault}
		if got := r.Apply("consul.raft.apply"); got != test.want {
			t.Errorf("%+v: got %q, want %q", r, got, test.want)
		}
	}
	if got, want := Prometheus("1 shop.rpc.cross-dc"), "_1_shop_rpc_cross_dc"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// A running agent reports some metrics only in rare conditions, so this test compares the
// table with the source. TestEveryMetricIsDefined in package agent checks types, labels and
// the names that are assembled at run time.
func TestTableMatchesSource(t *testing.T) {
	literal := regexp.MustCompile(`(?:\(|Name: +)"((?:consul\.|go_|process_)[\w.-]*\w)",`)
	reported := map[string]bool{}
	for _, dir := range []string{"../../api", "../agent"} {
		err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
				for _, m := range literal.FindAllStringSubmatch(readFile(t, path), -1) {
					reported[m[1]] = true
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, d := range All() {
		if !reported[d.Name] && !strings.HasPrefix(d.Name, "consul.gossip.") {
			t.Errorf("%s is defined twice or never reported", d.Name)
		}
		delete(reported, d.Name)
	}
	for name := range reported {
		t.Errorf("%s is missing from metrics.txt", name)
	}
}

func TestRulesAndDashboardUseDefinedMetrics(t *testing.T) {
	series := map[string]bool{}
	for _, d := range All() {
		name := Prometheus(d.Name)
		series[name], series[name+"_sum"], series[name+"_count"] = true, d.Type == "summary", d.Type == "summary"
	}
	for _, file := range []string{"alerts.yml", "alerts_test.yml", "dashboard.json"} {
		text := readFile(t, "../../cmd/praetor/packaging/monitoring/"+file)
		if strings.HasSuffix(file, ".json") && !json.Valid([]byte(text)) {
			t.Errorf("%s is not valid JSON", file)
		}
		names := regexp.MustCompile(`\b(consul|go|process)_\w+`).FindAllString(text, -1)
		if len(names) == 0 {
			t.Errorf("%s uses no metrics", file)
		}
		for _, name := range names {
			if !series[name] {
				t.Errorf("%s uses %s, which does not exist", file, name)
			}
		}
	}
}

const referenceIntro = `# Metrics

These are all the metrics of ` + "`/v1/agent/metrics`" + `, under their names in JSON and statsd. In the
Prometheus format, underscores replace dots and hyphens. [Monitoring](../manual/monitoring.md)
explains how to collect them.

Counters, summaries and gauges described as totals start at zero when the agent starts. A summary
has a count, a sum and, for Prometheus, the quantiles 0.5, 0.9 and 0.99.

This page is generated from [a table](../../internal/metricname/metrics.txt) by
` + "`go test ./internal/metricname -rewrite`.\n"

func TestReferenceIsCurrent(t *testing.T) {
	const file = "../../docs/reference/metrics.md"
	page, group := []byte(referenceIntro), ""
	for _, d := range All() {
		if d.Group != group {
			group = d.Group
			page = fmt.Appendf(page, "\n## %s\n\n| metric | type | labels | description |\n|---|---|---|---|\n", group)
		}
		page = fmt.Appendf(page, "| `%s` | %s | %s | %s |\n", d.Name, d.Type, strings.Join(d.Labels, ", "), d.Help)
	}
	if script.Rewriting() {
		if err := os.WriteFile(file, page, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if readFile(t, file) != string(page) {
		t.Errorf("%s is out of date; run with -rewrite", file)
	}
}
