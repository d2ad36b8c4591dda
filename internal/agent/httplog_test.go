package agent

import (
	"bufio"
	"net/http"
	"strings"
	"testing"
)

// The monitor endpoint delivers each log line as it is written, and the stream ends
// when the agent stops.
func TestLogStreamsOverHTTP(t *testing.T) {
	a, err := startServer(t, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.Get("http://" + a.cfg.HTTPListen()[0].String() + "/v1/agent/monitor?loglevel=error&logjson")
	if err != nil {
		a.Stop()
		t.Fatal(err)
	}
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	for range 3 {
		a.log.Error("disk on fire", "host", "n1")
		if !lines.Scan() || !strings.Contains(lines.Text(), `"@message":"disk on fire","host":"n1"}`) {
			t.Errorf("read %q, %v; want the logged message", lines.Text(), lines.Err())
		}
	}
	a.Stop()
	for lines.Scan() {
	}
}
