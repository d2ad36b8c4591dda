package docs

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/miekg/dns"

	"praetor/internal/dev/testdepth"
)

func TestMatch(t *testing.T) {
	for _, test := range []struct {
		documented, actual string
		ok                 bool
	}{
		{"a b c", "a b c", true},
		{"a b", "a b c", false},
		{"a b c", "a b", false},
		{"", "", true},
		{"", "a", false},
		{"a ... d", "a b c d", true},
		{"a ... d", "a d", false}, // an ellipsis matches at least one line
		{"... d", "a b c d", true},
		{"a ...", "a b c d", true},
		{"a ...", "a", false},
		{"...", "a", true},
		{"...", "", false},
		{"a ... c ... e", "a b c d e", true},
		{"a ... c ... e", "a b c e", false},
		{"a ... e ... c", "a b c d e", false},
		{"a ... x ... e", "a b c d e", false},
		{"b ... d", "a b c d", false},
		{"a ... c", "a b c d", false},
		{"a ... b a", "a b b a", true},
	} {
		err := match(strings.Fields(test.documented), strings.Fields(test.actual), "...", identical)
		if (err == nil) != test.ok {
			t.Errorf("match(%q, %q) = %v, want ok: %v", test.documented, test.actual, err, test.ok)
		}
	}
	if match([]string{"..."}, []string{"a"}, "", identical) == nil {
		t.Error("match treated ... as an ellipsis although ellipses are disabled")
	}
}

func TestEquivalentIgnoresVolatileValues(t *testing.T) {
	for _, test := range []struct {
		a, b string
		ok   bool
	}{
		{`"ID": "4b511c93-23ba-4685-b771-6b2e0c245b7c",`, `"ID": "00000000-23ba-4685-b771-6b2e0c245b7c",`, true},
		{"trace hash 6f4c105ab23e1bf2", "trace hash 0f4c105ab23e1bf2", true},
		{"time=2026-11-23T13:54:28.478Z x", "time=2025-01-03T00:00:00Z x", true},
		{"Date: Mon, 23 Nov 2026 13:54:31 GMT", "Date: Tue, 24 Nov 2026 13:54:31 GMT", true},
		{"took 1.5ms", "took 20µs", true},
		{"took 1.5ms", "took 1h2m3.4s", true},
		{`"ModifyIndex": 3,`, `"ModifyIndex": 17,`, true},
		{"X-Consul-Index: 3", "X-Consul-Index: 4", true},
		{"opcode: QUERY, status: NOERROR, id: 1", "opcode: QUERY, status: NOERROR, id: 2", true},
		{"n1    alive", "n1  alive", true},
		{"n1 alive", "n1 failed", false},
		{`"Port": 80`, `"Port": 81`, false},
		{"X-Consul-Knownleader: true", "X-Consul-Knownleader: false", false},
		{"web. 0 IN A 127.0.0.1", "web. 5 IN A 127.0.0.1", false},
		{"status: NOERROR, id: 1", "status: NXDOMAIN, id: 1", false},
	} {
		if got := equivalent(test.a, test.b); got != test.ok {
			t.Errorf("equivalent(%q, %q) = %v, want the opposite", test.a, test.b, got)
		}
	}
}

func TestFindDefinition(t *testing.T) {
	for _, test := range []struct{ name, first, last string }{
		{"New", "func New() *Log {", "}"},
		{"(*Log).Append", "func (l *Log) Append(entry string) Index {", "}"},
		{"Log.Append", "func (l *Log) Append(entry string) Index {", "}"},
		{"Log.last", "func (l Log) last() Index { return Index(len(l.entries)) }", ""},
		{"(*Pair).Swap", "func (p *Pair[K, V]) Swap() Pair[V, K] {", "}"},
		{"Log", "type Log struct{ entries []string }", ""},
		{"Pair", "Pair[K, V any] struct {", "}"},
		{"Small", "const (", ")"},
		{"single", `var single = "one"`, ""},
	} {
		got, err := findDefinition("testdata/src", "sample.go", test.name, false)
		if err != nil {
			t.Errorf("%s: %v", test.name, err)
			continue
		}
		if last := got[len(got)-1]; got[0] != test.first || test.last != "" && last != test.last || test.last == "" && len(got) != 1 {
			t.Errorf("findDefinition(%s) returned the wrong lines: %q", test.name, got)
		}
	}
	if _, err := findDefinition("testdata/src", "sample.go", "(*Log).last", false); err == nil {
		t.Error("findDefinition matched (*Log).last to a method with a value receiver, want an error")
	}
}

func TestExcerptLengthIsLimited(t *testing.T) {
	b := &block{kind: "text", args: []string{"page_test.go"}, body: []string{"package docs", "..."}}
	source, err := fileLines(".", "page_test.go")
	if err != nil {
		t.Fatal(err)
	}
	b.body = append(slices.Clone(source[:maxExcerptLines]), textEllipsis)
	if _, err := checkExcerpt(".", b, false); err == nil || !strings.Contains(err.Error(), "at most 25") {
		t.Errorf("checkExcerpt(%d lines) = %v, want a length error", len(b.body), err)
	}
	b.body = append(slices.Clone(source[:maxExcerptLines-1]), textEllipsis)
	if _, err := checkExcerpt(".", b, false); err != nil {
		t.Errorf("checkExcerpt(%d lines) = %v, want nil", len(b.body), err)
	}
}

func TestSplitWords(t *testing.T) {
	for line, want := range map[string][]string{
		`a  b c`: {"a", "b", "c"},
		`put k "two words" 'and "these"' a\ b ""`: {"put", "k", "two words", `and "these"`, "a b", ""},
		`curl -d '{"a": "\n"}' 'x?a=1&b=2'`:       {"curl", "-d", `{"a": "\n"}`, "x?a=1&b=2"},
	} {
		if got := splitWords(line); !slices.Equal(got, want) {
			t.Errorf("splitWords(%q) = %q, want %q", line, got, want)
		}
	}
}

func TestConsoleBlockRoundTrip(t *testing.T) {
	body := []string{"$ one", "1", "", "1 more", "", "$ two \\", "> three", "", "$ four"}
	cmds, err := parseConsole(body)
	if err != nil {
		t.Fatal(err)
	}
	if len(cmds) != 3 || cmds[1].line != "two three" || len(cmds[0].output) != 3 || len(cmds[1].output) != 0 {
		t.Errorf("parseConsole() = %+v, want three commands with output only for the first", cmds)
	}
	if diff := cmp.Diff(body, formatConsole(cmds)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if _, err := parseConsole([]string{"output", "$ one"}); err == nil {
		t.Error("parseConsole accepted output before the first command, want an error")
	}
}

func TestCurl(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := make([]byte, 100)
		n, _ := r.Body.Read(body)
		w.Header().Set("X-B", "2")
		w.Header().Set("X-A", "1")
		w.WriteHeader(http.StatusTeapot)
		w.Write([]byte(r.Method + " " + r.URL.RequestURI() + " " + string(body[:n])))
	}))
	defer srv.Close()
	addr := strings.TrimPrefix(srv.URL, "http://")
	t.Chdir(t.TempDir())
	for _, test := range []struct{ args, want string }{
		{"-s " + addr + "/v1?pretty", "GET /v1?pretty "},
		{srv.URL + "/v1?index=3", "GET /v1?index=3 "},
		{"-X PUT -d x " + addr + "/v1", "PUT /v1 x"},
		{"-d x " + addr + "/v1", "POST /v1 x"},
		{"-X DELETE " + addr + "/v1", "DELETE /v1 "},
		{"-o answer " + addr + "/v1", ""},
		{"-X PUT --data-binary @answer " + addr + "/v2", "PUT /v2 GET /v1 "},
	} {
		got, err := curl(context.Background(), strings.Fields(test.args))
		if err != nil || got != test.want {
			t.Errorf("curl %s: got %q, %v, want %q", test.args, got, err, test.want)
		}
	}
	got, err := curl(context.Background(), []string{"-i", addr})
	if err != nil || !strings.HasPrefix(got, "HTTP/1.1 418 I'm a teapot\nContent-Length: ") ||
		!strings.Contains(got, "\nX-A: 1\nX-B: 2\n\nGET / ") {
		t.Errorf("curl -i: got %q, %v", got, err)
	}
	for _, args := range []string{"", "-k x", "-X", "a b", "-d", "a -o"} {
		if _, err := parseCurl(strings.Fields(args)); err == nil {
			t.Errorf("parseCurl(%s) succeeded, want an error", args)
		}
	}
}

// startDNSServer starts a server that answers every query with three addresses. A UDP
// query without EDNS0 gets an empty response with TC set instead.
func startDNSServer(t *testing.T) (port string) {
	t.Helper()
	packetConn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", packetConn.LocalAddr().String())
	if err != nil {
		t.Skipf("cannot listen on the same port over TCP: %v", err)
	}
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		r := new(dns.Msg).SetReply(q)
		r.Authoritative = true
		if _, udp := w.RemoteAddr().(*net.UDPAddr); udp && q.IsEdns0() == nil {
			r.Truncated = true
		} else {
			for _, ip := range []string{"127.0.0.3", "127.0.0.1", "127.0.0.2"} {
				rr, err := dns.NewRR(q.Question[0].Name + " 0 IN A " + ip)
				if err != nil {
					t.Error(err)
				}
				r.Answer = append(r.Answer, rr)
			}
		}
		if err := w.WriteMsg(r); err != nil {
			t.Error(err)
		}
	})
	started := make(chan struct{}, 2)
	for _, srv := range []*dns.Server{{PacketConn: packetConn}, {Listener: listener}} {
		srv.Handler, srv.NotifyStartedFunc = handler, func() { started <- struct{}{} }
		go srv.ActivateAndServe()
		<-started
		t.Cleanup(func() { srv.Shutdown() })
	}
	_, port, _ = net.SplitHostPort(packetConn.LocalAddr().String())
	return port
}

func TestDig(t *testing.T) {
	port := startDNSServer(t)
	addresses := "127.0.0.1\n127.0.0.2\n127.0.0.3"
	for _, test := range []struct{ args, want string }{
		{"+short", addresses},
		{"A +short +tcp", addresses},
		{"+short +noedns", ";; Truncated, retrying in TCP mode.\n" + addresses},
		{"+noedns +ignore +short", ""},
		{"+noedns +tcp", ";; ->>HEADER<<- opcode: QUERY, status: NOERROR, id: N\n;; flags: qr aa rd; QUERY: 1, ANSWER: 3, AUTHORITY: 0, ADDITIONAL: 0\n" +
			";; WARNING: recursion requested but not available\n\n;; QUESTION SECTION:\n;a.consul.  IN  A\n\n;; ANSWER SECTION:\n" +
			"a.consul.  0  IN  A  127.0.0.1\na.consul.  0  IN  A  127.0.0.2\na.consul.  0  IN  A  127.0.0.3"},
	} {
		got, err := dig(context.Background(), append([]string{"@127.0.0.1", "-p", port, "a.consul"}, strings.Fields(test.args)...))
		var out []string
		for _, line := range splitLines(got) {
			out = append(out, maskVolatile(line))
		}
		if diff := cmp.Diff(test.want, strings.Join(out, "\n")); err != nil || diff != "" {
			t.Errorf("dig %s: %v (-want +got)\n%s", test.args, err, diff)
		}
	}
	for _, args := range []string{"", "a.consul", "@h", "@h a.consul BOGUS", "@h a.consul +trace", "@h -p"} {
		if _, err := parseDig(strings.Fields(args)); err == nil {
			t.Errorf("parseDig(%s) succeeded, want an error", args)
		}
	}
}

func TestAddressesAreMappedBothWays(t *testing.T) {
	s := &shell{t: t, addrPrefix: "127.3.9."}
	page := "curl localhost:8500 127.0.0.1:8500 127.0.0.12 127.0.0.2:8600 10.127.0.0"
	actual := s.toActual(page)
	if want := "curl 127.3.9.1:8500 127.3.9.1:8500 127.3.9.12 127.3.9.2:8600 10.127.0.0"; actual != want {
		t.Errorf("toActual() = %s, want %s", actual, want)
	}
	if got, want := s.toDocumented(actual+" 7f030901.addr"), strings.Replace(page, "localhost", "127.0.0.1", 1)+
		" 7f000001.addr"; got != want {
		t.Errorf("toDocumented() = %s, want %s", got, want)
	}
}

func TestRealign(t *testing.T) {
	for _, test := range []struct{ name, documented, actual, want string }{
		{"ellipses are preserved", "1 a|...|3 c|...", "2 a|x|4 c|x|x", "2 a|...|4 c|..."},
		{"indented ellipses are preserved", "1 a|  ...|3 c", "2 a|x|4 c", "2 a|  ...|4 c"},
		{"spaces, times, hashes and ids", "...|1.5  a took 3ms: 2c3584d28eda1bda id: 4",
			"x|1.25 a took 1m2s:  00ff84d28eda1bda id: 5", "...|1.25 a took 1m2s:  00ff84d28eda1bda id: 5"},
		{"adjacent lines stay adjacent", "...|1 a|1 b|...", "1 a|1 c|7 a|7 b|x", "...|7 a|7 b|..."},
		{"first line is anchored at the start", "1 a|...|1 b|2 c", "2 a|8 b|8 b|8 c", "2 a|...|8 b|8 c"},
		{"closest numbers win", "...|5.36 n3 leads|...", "0.02 n3 leads|0.02 n3 leads|5.41 n3 leads|9 n3 leads|x", "...|5.41 n3 leads|..."},
		{"total distance is minimized", "...|2 a|...|2 b|...", "x|2 a|9 a|x|9 b|x", "...|2 a|...|9 b|..."},
		{"same whitespace is preferred", "f {|...|\t}|...", "f {|x|\t\t}|\t}|}", "f {|...|\t}|..."},
		{"first match wins a tie", "...|1 1 a|...", "x|1 2 a|2 1 a|x", "...|1 2 a|..."},
		{"zeros", "...|0 a|...", "x|0.1 a|0.0 a|x", "...|0.0 a|..."},
		{"node names must match", "...|1 n1 leads|...", "x|1 n2 leads|x", `"1 n1 leads" no longer appears`},
		{"addresses must match", "...|1 10.0.0.1 leads|...", "x|1 10.0.0.2 leads|x", `"1 10.0.0.1 leads" no longer appears`},
		{"inserted line", "...|1 a|1 b|...", "x|2 a|x|2 b|x", `"1 b" appears, but out of place`},
		{"reordered lines", "...|1 a|...|1 b|...", "x|2 b|x|2 a|x", `"1 b" appears, but out of place`},
		{"no lines for an ellipsis", "1 a|...|1 b", "2 a|2 b", `"1 b" appears, but out of place`},
		{"no lines for the last ellipsis", "...|1 a|...", "x|2 a", `ends differently from the page after "1 a"`},
		{"extra line at the end", "...|1 a", "x|2 a|x", `ends differently from the page after "1 a"`},
		{"only ellipses", "...|...", "x", "too few"},
	} {
		split := func(s string) []string { return strings.Split(s, "|") }
		got, err := simStyle.realign(split(test.documented), split(test.actual))
		if err != nil {
			if !strings.Contains(err.Error(), test.want) || !slices.Equal(got, split(test.documented)) {
				t.Errorf("%s: realign() = %q, %v, want %s", test.name, got, err, test.want)
			}
			continue
		}
		if diff := cmp.Diff(split(test.want), got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", test.name, diff)
		}
	}
	if _, err := goStyle.realign([]string{"x = 1", goEllipsis}, []string{"x = 2", "y"}); err == nil {
		t.Error("realign accepted a changed number in Go code, want an error")
	}
}

// TestRealignMinimizesDistance compares realign with a brute-force search.
func TestRealignMinimizesDistance(t *testing.T) {
	testdepth.SkipIfShort(t, "runs many random cases")
	random, found := rand.New(rand.NewPCG(1, 2)), 0
	randomLines := func(n int, words ...string) (out []string) {
		for range n {
			out = append(out, strings.Replace(words[random.IntN(len(words))], "N", fmt.Sprint(random.IntN(9)), 1))
		}
		return out
	}
	for range 3000 {
		documented, actual := randomLines(1+random.IntN(5), "N a", "N b", "...", "..."), randomLines(random.IntN(8), "N a", "N b")
		minDist, ok := bruteForceDistance(documented, actual, 0)
		got, err := simStyle.realign(documented, actual)
		if ok != (err == nil) {
			t.Fatalf("realign(%q, %q) error = %v, want ok: %v", documented, actual, err, ok)
		}
		if !ok {
			continue
		}
		found++
		sum := 0.0
		for i := range got {
			sum += distance(documented[i], got[i])
		}
		if err := match(got, actual, textEllipsis, identical); err != nil || math.Abs(sum-minDist) > tieBreakDistance/2 {
			t.Fatalf("realign(%q, %q) = %q at distance %v, want %v: %v", documented, actual, got, sum, minDist, err)
		}
	}
	if found < 300 {
		t.Errorf("only %d samples could be realigned, want at least 300", found)
	}
}

// bruteForceDistance returns the minimum distance between documented and actual by
// trying every number of lines for each ellipsis. ok is false if there is no alignment.
func bruteForceDistance(documented, actual []string, sum float64) (minDist float64, ok bool) {
	if len(documented) == 0 || len(actual) == 0 {
		return sum, len(documented) == len(actual)
	}
	if documented[0] != textEllipsis {
		if maskNumbers(documented[0]) != maskNumbers(actual[0]) {
			return 0, false
		}
		return bruteForceDistance(documented[1:], actual[1:], sum+distance(documented[0], actual[0]))
	}
	for n := 1; n <= len(actual); n++ {
		if d, fits := bruteForceDistance(documented[1:], actual[n:], sum); fits && (!ok || d < minDist) {
			minDist, ok = d, true
		}
	}
	return minDist, ok
}
