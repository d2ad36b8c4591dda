package client

import (
	"context"
	"net/url"
	"strconv"
)

// Profile returns the named profile of the agent, such as "heap" or "goroutine", for
// use with 'go tool pprof'. The "profile" (CPU) and "trace" profiles are recorded for
// the given number of seconds; pass 0 for all others. The agent must have enable_debug
// set.
func (a Agent) Profile(ctx context.Context, name string, seconds int) ([]byte, error) {
	query := url.Values{}
	if seconds > 0 {
		query.Set("seconds", strconv.Itoa(seconds))
	}
	b, _, err := a.c.do(ctx, request{method: "GET", path: "/debug/pprof/" + name, query: query})
	return b, err
}
