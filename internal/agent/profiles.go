package agent

import (
	"io"
	"net/http"
	"net/http/pprof"
	"os"
	"strings"

	"praetor/internal/lib/progress"
)

// withProfiles adds the pprof endpoints to the API. Profiles reveal a lot about the
// agent and cost CPU time, so they must be enabled with enable_debug.
func withProfiles(enabled func() bool, authorize func(*http.Request) error, api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, ok := strings.CutPrefix(r.URL.Path, "/debug/pprof/")
		if !ok || !enabled() {
			api.ServeHTTP(w, r)
			return
		}
		if err := authorize(r); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		r = r.WithContext(progress.UntilHangup(w, r)) // an abandoned recording would block the next one
		switch name {
		case "cmdline":
			io.WriteString(w, os.Args[0]) // the arguments may contain keys and tokens
		case "profile":
			pprof.Profile(w, r)
		case "symbol":
			pprof.Symbol(w, r)
		case "trace":
			pprof.Trace(w, r)
		default:
			pprof.Index(w, r) // also serves the named profiles
		}
	})
}
