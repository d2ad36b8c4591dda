package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestRatioPairsRounds(t *testing.T) {
	for _, tc := range []struct {
		name string
		a, b []float64
		want string
	}{
		// The ratio of the medians would be 3.
		{"odd", []float64{10, 30, 80}, []float64{5, 20, 10}, "2.00 (1.50–8.00)"},
		{"even", []float64{10, 30}, []float64{10, 10}, "2.00 (1.00–3.00)"},
		{"one round", []float64{3}, []float64{4}, "0.75"},
		{"failed rounds", []float64{0, 6, 9}, []float64{1, 3, 0}, "2.00"},
		{"nothing succeeded", []float64{5}, []float64{0}, ""},
		{"not measured", []float64{5}, nil, ""},
	} {
		got := ""
		if r, ok := newRatio("b", tc.a, tc.b); ok {
			got = r.String()
		}
		if got != tc.want {
			t.Errorf("%s: newRatio(%v, %v) = %q, want %q", tc.name, tc.a, tc.b, got, tc.want)
		}
	}
}

func TestComparisonAlternatesAndMatchesRoles(t *testing.T) {
	b := &bench{rounds: 2}
	rates := map[string]int{}
	add := func(program, role string, rate int) {
		t := target{name: role, role: role, program: program, baseline: program != "new", dns: "unused"}
		b.targets, rates[t.String()] = append(b.targets, t), rate
	}
	add("new", "leader", 100)
	add("old", "leader", 50)
	add("new", "cached", 90)
	add("old", "cached", 30)
	add("bare", "bare", 200)
	var order []string
	rows, err := b.measureOne(t.Context(), workload{name: "dns", dns: true,
		run: func(_ context.Context, _ *bench, t target) (*sample, error) {
			order = append(order, t.String())
			s := &sample{elapsed: time.Second}
			for range rates[t.String()] {
				s.latencies.Add(0)
			}
			return s, nil
		}})
	if err != nil {
		t.Fatal(err)
	}
	wantOrder := []string{
		"new leader", "old leader", "new cached", "old cached", "bare bare",
		"bare bare", "old cached", "new cached", "old leader", "new leader",
	}
	if diff := cmp.Diff(wantOrder, order); diff != "" {
		t.Errorf("order of measurements (-want +got):\n%s", diff)
	}
	rows[1].Errors = 7
	var out strings.Builder
	writeComparison(&out, rows)
	want := `
| workload | target | per second | p50 | CPU | × old | × bare | × leader |
| ---      | ---    | ---        | --- | --- | ---   | ---    | ---      |
| dns      | leader | 100        | -   | -   | 2.00  | 0.50   | -        |
| dns      | cached | 90         | -   | -   | 3.00  | 0.45   | 0.90     |

7 requests failed and are not counted; the ratios of those workloads are unreliable.
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("report (-want +got):\n%s", diff)
	}
}

func TestFiguresAreComparedByName(t *testing.T) {
	programs := []program{{name: "new"}, {name: "old"}}
	var out strings.Builder
	writeFigures(&out, programs, compareFigures(programs, [][]figure{
		{{"restore", 4}, {"memory", 400}, {"restore", 6}},
		{{"restore", 10}, {"restore", 10}},
	}))
	want := `
| figure  | new  | old   | × old            |
| ---     | ---  | ---   | ---              |
| restore | 5.00 | 10.00 | 0.50 (0.40–0.60) |
| memory  | 400  | -     | -                |
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("report (-want +got):\n%s", diff)
	}
}

func TestOnlySuccessfulResponsesCount(t *testing.T) {
	var phase, served atomic.Int32
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch n := served.Add(1); {
		case n == 1:
			http.Error(w, "web is overloaded", http.StatusTooManyRequests)
		case n == 2:
			io.WriteString(w, "[]") // as if ACLs had filtered the result
		default:
			phase.Store(phaseStop)
			fmt.Fprint(w, r.Header.Get("X-Consul-Token"))
		}
	}))
	defer srv.Close()
	to := target{http: srv.Listener.Addr().String(), token: "web"}
	do, closeConn, err := httpLoad(to, [][]byte{encodeRequest("GET", "/", nil)}, "web")(0)
	if err != nil {
		t.Fatal(err)
	}
	defer closeConn()
	var s sample
	phase.Store(phaseMeasure)
	s.runWorker(do, &phase, &s.latencies)
	if counted := s.latencies.Summary().Count; counted != 1 || s.errors != 2 {
		t.Errorf("counted %d responses and %d errors, want 1 and 2", counted, s.errors)
	}
}

func TestUnusableProgramsAreExplained(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	t.Chdir(t.TempDir())
	for against, want := range map[string]string{
		"consul":  "conda-forge consul",
		"etcd":    "apt-get install etcd-server",
		"open":    "needs -secure",
		"missing": "neither a file nor a git revision",
	} {
		_, err := findPrograms(t.Context(), options{against: against}, t.TempDir())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("-against %s: error = %v, want one with %q", against, err, want)
		}
	}
}
