package faulttest

import (
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"praetor/internal/agent/pki"
	"praetor/internal/lib/network/memnet"
	"praetor/internal/localcatalog"
)

// A targetState is the condition of the application that all checks of a test examine.
type targetState int

const (
	targetHealthy     targetState = iota
	targetDegraded                // status 429, or exit code 1
	targetFailing                 // status 500, exit code 2, or NOT_SERVING
	targetHung                    // its machine accepts connections, but it never responds
	targetStopped                 // its machine refuses connections
	targetUnreachable             // its machine is off
)

// A checkCase is a definition of a check, and the result that docs/manual/services.md gives
// it in each targetState: p for passing, w for warning and c for critical. In the definition,
// HOST is the target's address and SCRIPT a file that exits with the state's code.
type checkCase struct {
	kind       localcatalog.Kind
	results    string
	definition string
}

var checkCases = []checkCase{
	{localcatalog.KindHTTP, "pwcccc", `"http":"http://HOST/health"`},
	{localcatalog.KindHTTP, "pwcccc", `"http":"https://HOST/health","tls_skip_verify":true`},
	{localcatalog.KindHTTP, "cccccc", `"http":"https://HOST/health"`}, // the certificate is self-signed
	{localcatalog.KindHTTP, "pwcccc", `"http":"http://HOST/moved"`},
	{localcatalog.KindHTTP, "cccccc", `"http":"http://HOST/moved","disable_redirects":true`},
	{localcatalog.KindHTTP, "pwcccc", `"http":"http://app.test/strict","method":"POST","body":"ping",
		"header":{"x-key":["k"],"Host":["virtual"]}`},
	{localcatalog.KindTCP, "ppppcc", `"tcp":"HOST:80"`},
	{localcatalog.KindTCP, "pppccc", `"tcp":"HOST:443","tcp_use_tls":true,"tls_skip_verify":true`},
	{localcatalog.KindTCP, "cccccc", `"tcp":"HOST:443","tcp_use_tls":true`},
	{localcatalog.KindUDP, "pppccc", `"udp":"HOST:7"`},
	{localcatalog.KindGRPC, "ppcccc", `"grpc":"HOST:80"`},
	{localcatalog.KindGRPC, "ppcccc", `"grpc":"HOST:443/app","grpc_use_tls":true,"tls_skip_verify":true`},
	{localcatalog.KindGRPC, "cccccc", `"grpc":"HOST:443/app","grpc_use_tls":true`},
	{localcatalog.KindGRPC, "cccccc", `"grpc":"HOST:80/unknown"`},
	{localcatalog.KindH2Ping, "pppccc", `"h2ping":"HOST:443","tls_skip_verify":true`},
	{localcatalog.KindH2Ping, "pppccc", `"h2ping":"HOST:80","h2ping_use_tls":false`},
	{localcatalog.KindH2Ping, "cccccc", `"h2ping":"HOST:443"`},
	{localcatalog.KindDocker, "pwcccc", `"docker_container_id":"app","args":["check"]`},
	{localcatalog.KindDocker, "cccccc", `"docker_container_id":"unknown","args":["check"]`},
	// A script cannot hang here, because virtual time does not advance while a real process runs.
	{localcatalog.KindScript, "pwcccc", `"args":["sh",SCRIPT]`},
	{localcatalog.KindTTL, "pwcccc", `"ttl":"6s"`}, // a hung or stopped target does not report
	{localcatalog.KindAlias, "pwcccc", `"alias_service":"app-0"`},
	{localcatalog.KindNodeAlias, "pwcccc", `"alias_node":"aliased","alias_service":"app"`},
	{localcatalog.KindMaintenance, "cccccc", ""},
	{localcatalog.KindUnusable, "cccccc", `"http":"HOST/no-scheme","interval":"4s"`},
}

func TestEveryCheckKindHasACase(t *testing.T) {
	source := must(os.ReadFile("../localcatalog/define.go"))
	kinds := regexp.MustCompile(`(?m)^\tKind\w+ +Kind = "(.*?)"`).FindAllSubmatch(source, -1)
	if len(kinds) == 0 {
		t.Fatal("found no declaration of a localcatalog.Kind")
	}
	for _, kind := range kinds {
		if !slices.ContainsFunc(checkCases, func(c checkCase) bool { return string(c.kind) == string(kind[1]) }) {
			t.Errorf("add a check of kind %s to checkCases", kind[1])
		}
	}
}

// Each check runs within a second of its start, and then every checkInterval. A run takes at
// most a second, so exactly one more has finished at checkPhase past each interval.
const (
	checkInterval = 4 * time.Second
	checkPhase    = 3 * time.Second
)

// A modeledCheck is a registered checkCase, and a reference model of its status.
type modeledCheck struct {
	checkCase
	service       string
	hasThresholds bool
	status        string
	results       string // of all runs so far
}

const checkThresholds = `,"success_before_passing":2,"failures_before_warning":2,"failures_before_critical":3`

func (c *modeledCheck) observe(state targetState) {
	result := c.checkCase.results[state]
	c.results += string(result)
	failures := len(c.results) - len(strings.TrimRight(c.results, "c"))
	successes := len(c.results) - len(strings.TrimRight(c.results, "pw"))
	switch {
	case !c.hasThresholds || successes >= 2 || failures >= 3:
		c.status = map[byte]string{'p': "passing", 'w': "warning", 'c': "critical"}[result]
	case failures == 2:
		c.status = "warning"
	}
}

// TestEveryCheckKind takes a target through every state, and compares each kind of check with
// its model after every run: on the agent, in the catalog and in DNS.
func TestEveryCheckKind(t *testing.T) {
	addr := address(9, 3)
	t.Setenv("DOCKER_HOST", "tcp://"+addr.String()+":80")
	runScript(t, plainLayout(1), func(in *incident) {
		n := in.dc.nodes[1]
		n.config["enable_script_checks"] = true
		in.operator.setUp()
		in.net.SetName("app.test", addr)
		target := &checkTarget{user: in.viaAgent(n), addr: addr}
		target.enter(targetHealthy)
		defer func() { target.stop() }()
		checks, next := target.registerChecks(), time.Now().Add(checkPhase)
		run := func(states ...targetState) {
			for _, state := range states {
				target.enter(state)
				target.reportTTLs(checks)
				in.sleep(time.Until(next))
				next = next.Add(checkInterval)
				for _, c := range checks {
					c.observe(state)
					tryCase(t, fmt.Sprintf("{%s} after the results %s", c.definition, c.results), func() { target.expectStatus(c) })
				}
				if t.Failed() {
					return
				}
			}
		}
		run(targetHealthy, targetHealthy, targetFailing, targetHealthy, targetHung, targetHealthy, targetStopped,
			targetUnreachable, targetFailing, targetHealthy, targetHung, targetHung, targetDegraded, targetDegraded,
			targetHealthy, targetHealthy)

		n.powerOff(in.rng)
		n.start()
		next = time.Now().Add(checkPhase + 3*checkInterval) // once the agent has found the server again
		for range 3 {
			target.reportTTLs(checks)
			in.sleep(checkInterval)
		}
		run(targetHealthy, targetFailing, targetFailing, targetFailing, targetHealthy, targetHealthy)
	})
}

// A checkTarget is the application that checks examine, and the user who registers them.
type checkTarget struct {
	*user
	addr  netip.Addr
	state targetState
	host  *memnet.Host
	web   *http.Server
	cert  *tls.Certificate
}

// registerChecks registers a service for each checkCase over HTTP, and another in the
// configuration file. The second one has thresholds if its kind supports them.
func (a *checkTarget) registerChecks() (checks []*modeledCheck) {
	var inFile []json.RawMessage
	expand := strings.NewReplacer("HOST", a.addr.String(), "SCRIPT", string(must(json.Marshal(a.via.path("check.sh")))))
	for i, c := range slices.Concat(checkCases, checkCases) {
		m := &modeledCheck{checkCase: c, service: fmt.Sprint("app-", i), status: "critical"}
		fromFile, fields := i >= len(checkCases), expand.Replace(c.definition)
		if c.kind == localcatalog.KindScript && runtime.GOOS == "windows" || c.kind == localcatalog.KindUnusable && !fromFile {
			continue
		}
		if c.kind.RunsPeriodically() {
			fields += `,"interval":"4s","timeout":"1s"`
			if m.hasThresholds = fromFile; m.hasThresholds {
				fields += checkThresholds
			}
		}
		service := fmt.Sprintf(`{"name":%q,"checks":[{%s}]}`, m.service, fields)
		if fields == "" {
			service = fmt.Sprintf(`{"name":%q}`, m.service)
		}
		if checks = append(checks, m); fromFile {
			inFile = append(inFile, json.RawMessage(service))
		} else {
			a.put("agent/service/register", service)
		}
	}
	a.via.config["services"] = inFile
	a.via.saveConfig()
	a.put("agent/reload", nil)
	for _, c := range checks {
		if c.kind == localcatalog.KindMaintenance {
			a.put("agent/service/maintenance/"+c.service+"?enable=true", nil)
		}
	}
	return checks
}

func (a *checkTarget) expectStatus(c *modeledCheck) {
	a.get("agent/checks?filter=ServiceID==`"+c.service+"`").wantField("*.Status", c.status)
	a.get("health/checks/"+c.service).wantField("*.Status", c.status)
	if r := a.dig(c.service+".service", dns.TypeA); (r.body == "") != (c.status == "critical") {
		a.failf("%v; the service is %s", r, c.status)
	}
}

// exitCode returns the exit code of the commands that examine the target.
func (a *checkTarget) exitCode() int { return int(min(a.state, targetFailing)) }

func (a *checkTarget) reportTTLs(checks []*modeledCheck) {
	for _, c := range checks {
		if c.kind == localcatalog.KindTTL && a.state <= targetFailing {
			a.put("agent/check/"+[]string{"pass", "warn", "fail"}[a.state]+"/service:"+c.service, nil)
		}
	}
}

// enter restarts the target in the given state.
func (a *checkTarget) enter(state targetState) {
	if a.host == nil {
		a.cert = must(pki.NewCA(pki.Request{Name: "app", Lifetime: certificateLifetime}))
	} else {
		a.stop()
	}
	a.state, a.host = state, a.net.Boot(a.addr)
	a.via.writeFile(fmt.Append(nil, "exit ", a.exitCode()), "check.sh")
	status := []string{"passing", "warning", "critical"}[a.exitCode()]
	a.put("catalog/register", object{"Node": "aliased", "Address": "192.0.2.1", "Service": object{"Service": "app"},
		"Check": object{"CheckID": "up", "ServiceID": "app", "Status": status}})

	a.web = &http.Server{
		Handler: targetHandler(a.exitCode()), ErrorLog: log.New(io.Discard, "", 0), Protocols: new(http.Protocols),
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{*a.cert}, CurvePreferences: []tls.CurveID{tls.X25519}},
	}
	a.web.Protocols.SetHTTP1(true)
	a.web.Protocols.SetHTTP2(true)
	a.web.Protocols.SetUnencryptedHTTP2(true)
	go a.web.Serve(must(a.host.Listen("tcp", a.addr.String()+":80")))
	go a.web.ServeTLS(must(a.host.Listen("tcp", a.addr.String()+":443")), "", "")
	udp := must(a.host.ListenUDP(netip.AddrPortFrom(a.addr, 7)))
	go func() {
		for {
			_, from, err := udp.ReadFrom(make([]byte, 1))
			if err != nil {
				return
			}
			udp.WriteTo([]byte("ok"), from)
		}
	}()
	switch state {
	case targetHung:
		a.host.Pause()
	case targetStopped:
		a.host.Kill()
	case targetUnreachable:
		a.host.PowerOff()
	}
}

func (a *checkTarget) stop() {
	a.host.Kill()
	a.web.Close()
}

// targetHandler serves a health page, the gRPC health service and the Docker API.
func targetHandler(exitCode int) http.Handler {
	mux := http.NewServeMux()
	health := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader([]int{204, 429, 500}[exitCode]) }
	mux.HandleFunc("GET /health", health)
	mux.Handle("GET /moved", http.RedirectHandler("/health", http.StatusFound))
	mux.HandleFunc("POST virtual/strict", func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); string(body) != "ping" || r.Header.Get("X-Key") != "k" {
			http.NotFound(w, r)
			return
		}
		health(w, r)
	})
	mux.HandleFunc("POST /grpc.health.v1.Health/Check", func(w http.ResponseWriter, r *http.Request) {
		// The only failure of an unknown service is its status, NOT_FOUND.
		status := "0"
		if body, _ := io.ReadAll(r.Body); strings.HasSuffix(string(body), "unknown") {
			status = "5"
		}
		w.Header().Set("Trailer", "Grpc-Status")
		w.Write([]byte{0, 0, 0, 0, 2, 0x08, []byte{1, 1, 2}[exitCode]}) // SERVING or NOT_SERVING
		w.Header().Set("Grpc-Status", status)
	})
	mux.HandleFunc("GET /_ping", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Api-Version", "1.47") })
	for pattern, body := range map[string]string{
		"POST /v1.47/containers/app/exec": `{"Id":"e"}`,
		"POST /v1.47/exec/e/start":        string(binary.BigEndian.AppendUint32([]byte{1, 0, 0, 0}, 2)) + "ok",
		"GET /v1.47/exec/e/json":          fmt.Sprintf(`{"ExitCode":%d}`, exitCode),
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) })
	}
	return mux
}
