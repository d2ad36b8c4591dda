package wan

import (
	"errors"
	"strings"
	"testing"

	"praetor/swim"
)

// newTestDirectory returns a directory with three servers in dc2.
func newTestDirectory() *Directory {
	d := New("dc1", "a")
	d.Update([]swim.Member{wanMember(4, "dc2", swim.Alive), wanMember(5, "dc2", swim.Alive), wanMember(6, "dc2", swim.Alive)}, noRTT)
	return d
}

func TestRequestIsNotForwardedTwice(t *testing.T) {
	_, err := newTestDirectory().Route("dc2", "dc3")
	var loopErr *LoopError
	if !errors.As(err, &loopErr) || !strings.HasPrefix(err.Error(), "No path to datacenter") {
		t.Errorf("Route(dc2, dc3) error = %v, want a LoopError", err)
	}
}
