package api_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/apitypes"
	"praetor/internal/dev/cost"
	"praetor/internal/dev/testdepth"
	"praetor/internal/state"
)

// sendAnonymously sends a request without a token, and checks its cost. The request is
// canceled from the start, so that streams and blocking queries end.
func sendAnonymously(t testing.TB, a *api.API, method, target, body string) *httptest.ResponseRecorder {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r, rec := httptest.NewRequestWithContext(ctx, method, target, strings.NewReader(body)), httptest.NewRecorder()
	cost.Check(t, fmt.Sprintf("%s %.70s %.120s", method, target, body), func() int {
		a.ServeHTTP(rec, r)
		return len(target) + len(body) + rec.Body.Len()
	})
	return rec
}

// repeat joins n copies of item with commas. Each # becomes the number of the copy.
func repeat(n int, item string) string {
	if !strings.Contains(item, "#") {
		return strings.Repeat(item+",", n-1) + item
	}
	items := make([]string, n)
	for i := range items {
		items[i] = strings.ReplaceAll(item, "#", strconv.FormatInt(int64(i), 36))
	}
	return strings.Join(items, ",")
}

// costlyValues returns JSON values of about n elements that are large once decoded.
func costlyValues(n int) (values []string) {
	for _, item := range []string{`{}`, `null`, `0`, `""`, `"\/"`, `[]`, `{"a":0}`} {
		values = append(values, "["+repeat(n, item)+"]")
	}
	for _, item := range []string{`"#":""`, `"#":0`, `"#":{}`, `"#":[""]`, `"":""`} {
		values = append(values, "{"+repeat(n, item)+"}")
	}
	return append(values, strings.Repeat("[", n)+strings.Repeat("]", n), strings.Repeat(`{"":`, n)+"0"+strings.Repeat("}", n),
		`"`+strings.Repeat("pwd=a ", n)+`"`, `"`+strings.Repeat("\xff\x7f<", n)+`"`)
}

// A slot is a position in a request body: the JSON before and after a value.
type slot struct{ before, after string }

func (s slot) fill(value string) string { return s.before + value + s.after }

var expectedFields = regexp.MustCompile(`"qqqqqqqq\\?": expected ([\w, ]+)`)

// findSlots returns s and all fields below it. It learns the names from the message about
// an unknown field, so that new routes and fields are covered without being listed.
func findSlots(send func(body string) *httptest.ResponseRecorder, s slot) []slot {
	slots := []slot{s}
	for _, in := range []slot{{s.before + "[", "]" + s.after}, s} {
		rec := send(in.fill(`{"qqqqqqqq":0}`))
		if m := expectedFields.FindStringSubmatch(rec.Body.String() + rec.Header().Get("Warning")); m != nil {
			for name := range strings.SplitSeq(m[1], ", ") {
				slots = append(slots, findSlots(send, slot{in.before + `{"` + name + `":`, "}" + in.after})...)
			}
			break
		}
	}
	return slots
}

// costlyBodies returns the sampled ones of the bodies that have costly values in a slot:
// one large value, or small ones in repetitions of the field or in each element of an
// enclosing list.
func costlyBodies(s slot, sampled func() bool) (bodies []string) {
	add := func(before, item, after string, limit int) {
		if sampled() {
			bodies = append(bodies, before+repeat(max(1, min(500_000/len(item), limit)), item)+after)
		}
	}
	if !testing.Short() { // the most likely fault of a new field is not left to chance
		bodies = append(bodies, s.fill(largeValues[0]))
	}
	for _, value := range slices.Concat(largeValues[1:], valuesAtLimit) {
		add(s.before, value, s.after, 1)
	}
	if i := strings.LastIndex(s.before, `{"`); i >= 0 {
		for _, value := range []string{`{}`, `[{}]`, `"1s"`, valuesAtLimit[0]} {
			add(s.before[:i+1], s.before[i+1:]+value, s.after, apitypes.MaxElements)
		}
	}
	if i, j := strings.Index(s.before, "["), strings.LastIndex(s.after, "]"); i >= 0 {
		limit, values := apitypes.MaxElements, smallValues
		if i == 0 {
			limit, values = state.MaxOperations, mediumValues
		}
		for _, value := range values {
			add(s.before[:i+1], s.before[i+1:]+value+s.after[:j], s.after[j:], limit)
		}
	}
	return bodies
}

var (
	smallValues, mediumValues  = append(costlyValues(15), `{}`, `"1s"`, `true`, `1`), costlyValues(450)
	valuesAtLimit, largeValues = costlyValues(apitypes.MaxElements), costlyValues(60_000)
)

// costlyPatterns are short regular expressions with large programs.
var costlyPatterns = []string{
	"(" + strings.Repeat("a", 100) + "){1000}", "(" + strings.Repeat("a", 3000) + "){1000}",
	strings.Repeat(`\pL`, 2000), strings.Repeat("(a?)", 2000),
}

// costlyNames holds long ends of paths.
var costlyNames = []string{
	strings.Repeat("/", 60_000), strings.Repeat("a//", 20_000), strings.Repeat("a/", 30_000), strings.Repeat("%7f", 20_000),
}

// manyNames holds query strings with many unknown parameters.
var manyNames = []string{strings.ReplaceAll(repeat(9000, "abc#"), ",", "&"), strings.ReplaceAll(repeat(1024, "abcde#"), ",", "&")}

// costlyQueries returns query strings of up to 64 KiB for a method.
func costlyQueries(m api.Method) []string {
	queries := slices.Clone(manyNames)
	for _, p := range append(m.Parameters, api.Parameter{Name: "dc"}, api.Parameter{Name: "wait"}) {
		queries = append(queries, strings.Repeat(p.Name+"=a:b&", 1023), p.Name+"="+strings.Repeat("pwd=a+", 10_000))
		for _, re := range costlyPatterns {
			if p.Name == "filter" {
				re = "ID matches `" + re + "`"
			}
			if p.Form == "text" {
				queries = append(queries, p.Name+"="+url.QueryEscape(re))
			}
		}
	}
	return queries
}

func TestEveryRouteBoundsItsCost(t *testing.T) {
	stride, n := testdepth.Pick(251, 53, 7), 0
	sampled := func() bool { n++; return n%stride == 0 }
	for _, w := range []*world{newWorld(), newACLWorld(t.Context(), false, false).bootstrap()} {
		for _, route := range w.api.Routes() {
			path := route.Path
			if strings.HasSuffix(path, "/") {
				path += "a"
			}
			for _, m := range route.Methods {
				for _, query := range costlyQueries(m) {
					if sampled() {
						sendAnonymously(t, w.api, m.Name, path+"?"+query, "")
					}
				}
				for _, name := range costlyNames {
					if sampled() {
						sendAnonymously(t, w.api, m.Name, route.Path+name, "")
					}
				}
				send := func(body string) *httptest.ResponseRecorder { return sendAnonymously(t, w.api, m.Name, path, body) }
				slots := findSlots(send, slot{})
				if path == "/v1/txn" && len(slots) < 40 {
					t.Fatalf("found only %d fields of a transaction", len(slots))
				}
				for _, s := range slots {
					for _, body := range costlyBodies(s, sampled) {
						send(body)
					}
				}
			}
		}
	}
}

func TestEmptyResponsesFromLargeStateAreCheap(t *testing.T) {
	testdepth.SkipIfShort(t, "builds a large state")
	w := newACLWorld(t.Context(), false, false).bootstrap()
	for i := range 40 {
		node := fmt.Sprintf(`{"Node":{"Verb":"set","Node":{"Node":"n%d","Address":"a"}}},`, i)
		for _, op := range []string{
			`{"Service":{"Verb":"set","Node":"n%d","Service":{"ID":"#","Service":"a","Tags":["x","y"],"TaggedAddresses":{"wan":{}}}}}`,
			`{"Check":{"Verb":"set","Check":{"Node":"n%d","CheckID":"#","ServiceID":"#"}}}`, `{"KV":{"Verb":"set","Key":"a/%d/#"}}`,
		} {
			if rec := w.send("root", "PUT txn ["+node+repeat(100, fmt.Sprintf(op, i))+"]"); rec.Code != 200 {
				t.Fatal(rec.Code, rec.Body)
			}
		}
	}
	sendAnonymously(t, w.api, "PUT", "/v1/txn", "["+repeat(state.MaxOperations, `{"KV":{"Verb":"get-tree"}}`)+"]")
	for _, route := range w.api.Routes() {
		for _, suffix := range []string{"", "a", "any", "?recurse"} {
			sendAnonymously(t, w.api, "GET", route.Path+suffix, "")
		}
	}
	withoutACLs := api.New(api.Config{Datacenter: "dc1", Agent: w.agent, Store: w.store})
	for path, service := range map[string]string{
		"catalog/service/a": "Service", "catalog/services": "Service", "health/service/a": "Service.",
	} {
		for _, term := range []string{"%sID==z9", "z in %sTags", "%sMeta.a==z", "%sTaggedAddresses.wan.Port==1", "any %sTags as t{t==z}"} {
			expr := strings.ReplaceAll(repeat(50, fmt.Sprintf(term, service)), ",", " or ")
			if rec := sendAnonymously(t, withoutACLs, "GET", "/v1/"+path+"?filter="+url.QueryEscape(expr), ""); rec.Code != 200 {
				t.Error(rec.Code, rec.Body)
			}
		}
	}
}

func TestLongURLsAreCheap(t *testing.T) {
	w := newWorld()
	tags := repeat(catalog.MaxTags, `"`+strings.Repeat("${name.full}", 40)+`"`)
	if rec := w.send("", `POST query {"Template":{"Type":"name_prefix_match"},"Service":{"Service":"a","Tags":[`+
		tags+`]}}`); rec.Code != 200 {
		t.Fatal(rec.Code, rec.Body)
	}
	for _, query := range manyNames {
		sendAnonymously(t, w.api, "GET", "/v1/health/service/a?"+query, "")
	}
	for _, name := range append(costlyNames, strings.Repeat("a", catalog.MaxName)) {
		for _, prefix := range []string{"/v1/", "/v1/query/", "/v1/kv/"} {
			sendAnonymously(t, w.api, "GET", prefix+name+"/execute", "")
		}
	}
}

// FuzzBodyCost sends a body in which the middle part is repeated.
func FuzzBodyCost(f *testing.F) {
	paths := []string{"agent/service/register", "agent/check/register", "catalog/register", "txn", "session/create",
		"query", "coordinate/update", "acl/login", "internal/acl/authorize", "operator/keyring"}
	for _, seed := range []struct {
		path                  uint8
		before, middle, after string
		n                     uint32
	}{
		{0, `{"Name":"a","Checks":[`, `{}`, `]}`, 340_000}, {0, `{"Name":"a","Checks":[`, `{"TTL":"1s"}`, `]}`, 4096},
		{0, `{"Name":"a",`, `"Checks":[` + repeat(100, "null") + `]`, `}`, 2000}, {0, `{"Name":"a","Proxy":{`, `"#":{}`, `}}`, 100_000},
		{1, `{"Name":"a","Header":{`, `"#":[` + repeat(60, `""`) + `]`, `}}`, 4096},
		{2, `{"Node":"n","Address":"a","Checks":[`, `{"Name":"#","Definition":{` + repeat(100, `"a":0`) + `}}`, `]}`, 1024},
		{2, `{"Node":"n","Address":"a","Service":{"Service":"s","TaggedAddresses":{`,
			`"#":{"Address":"` + strings.Repeat("a", 200) + `"}`, `}}}`, 4096},
		{2, `{"Node":"n","Address":"a","NodeMeta":{`, `"#\n":""`, `}}`, 4096}, {2, `{"Node":"n","Address":"a","Checks":[`,
			`{"Name":"#","Status":"x"}`, `]}`, 4096},
		{3, `[`, `0`, `]`, 250_000}, {3, `[{"KV":{"Verb":"set","Key":"a","Value":[`, `1`, `]}}]`, 250_000},
		{4, `{"ServiceChecks":[`, `{"#":0}`, `]}`, 4096}, {5, `{"Service":{"Service":"a","Failover":{"Targets":[`, `{}`, `]}}}`, 4096},
		{5, `{"Service":{"Service":"a"},"Template":{"Type":"name_prefix_match","Regexp":"(`, `a`, `){1000}"}}`, 400},
		{6, `{"Coord":{"Vec":[`, `0`, `]}}`, 400_000}, {7, `{"Meta":{`, `"#":""`, `}}`, 4096}, {8, `[`, `0`, `]`, 400_000},
	} {
		f.Add(seed.path, seed.before, seed.middle, seed.after, seed.n)
	}
	f.Fuzz(func(t *testing.T, path uint8, before, middle, after string, n uint32) {
		body := before + repeat(max(1, min(int(n%(1<<20)), 1<<20/(len(middle)+1))), middle) + after
		// The default policy stops a valid request before its data is stored, which has its own cost.
		w := newACLWorld(t.Context(), false, false).bootstrap()
		for _, method := range []string{"PUT", "POST"} {
			sendAnonymously(t, w.api, method, "/v1/"+paths[int(path)%len(paths)], body)
		}
	})
}

func TestLargestHealthyRequestsAreAccepted(t *testing.T) {
	service := `{"ID":"s","Service":"s","Tags":[` + repeat(catalog.MaxTags, `"t#"`) + `],"Meta":{` +
		repeat(catalog.MaxMeta, `"k#":"v"`) + `}}`
	check := `{"Name":"c#","HTTP":"http://10.0.0.1/#","Header":{"A":["b"]},"Interval":"10s","Timeout":"1s"}`
	names := strings.ReplaceAll(repeat(700, "web-#"), ",", "|")
	w := newWorld()
	for _, request := range []string{
		`PUT agent/service/register {"Name":"a","Checks":[` + repeat(apitypes.MaxElements, check) + `]}`,
		`PUT catalog/register {"Node":"n","Address":"a","Checks":[` +
			repeat(catalog.MaxChecks, `{"Name":"c#","Definition":`+check+`}`) + `]}`,
		`PUT txn [` + repeat(state.MaxOperations, `{"Service":{"Verb":"set","Node":"n","Service":`+service+`}}`) + `]`,
		`PUT txn [{"KV":{"Verb":"set","Key":"a","Value":[` + repeat(100_000, "255") + `]}}]`,
		`PUT agent/service/register {"Name":"a","Proxy":{"Upstreams":[` +
			repeat(1000, `{"DestinationName":"d#","Config":{"a":{"b":[1]}}}`) + `]}}`,
		`GET health/service/s?` + strings.ReplaceAll(repeat(catalog.MaxTags, "tag=t#"), ",", "&"),
		`GET catalog/nodes?filter=` + url.QueryEscape("Node matches `(?i)^("+names+")$`"),
		`GET catalog/nodes?filter=` + url.QueryEscape(strings.ReplaceAll(repeat(200, "Node matches `^(web|db)-#-[0-9]+$`"), ",", " or ")),
	} {
		if rec := w.send("", request); rec.Code != 200 {
			t.Errorf("%.80s: got %d %.200s", request, rec.Code, rec.Body)
		}
	}
}
