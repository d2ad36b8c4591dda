package wan

import (
	"errors"
	"strings"
	"testing"

	"praetor/swim"
)

// threeThere returns a directory that knows three servers of dc2.
func threeThere() *Directory {
	d := New("dc1", "a")
	d.Update([]swim.Member{member(4, "dc2", swim.Alive), member(5, "dc2", swim.Alive), member(6, "dc2", swim.Alive)}, far)
	return d
}

func TestNoRequestTravelsInACircle(t *testing.T) {
	_, err := threeThere().Route("dc2", "dc3")
	var circle *CircleError
	if !errors.As(err, &circle) || !strings.HasPrefix(err.Error(), "No path to datacenter") {
		t.Errorf("%v", err)
	}
}
