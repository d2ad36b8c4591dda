package wan

import (
	"fmt"
	"strings"

	"praetor/internal/driver/forward"
)

// Route returns the servers of a datacenter. from is the datacenter that forwarded
// the request here, if any. Such a request is not forwarded again, so that none can
// travel in a circle: the error is a [CircleError]. If the datacenter is not known,
// it is a [NoPathError].
func (d *Directory) Route(datacenter, from string) (*forward.Pool, error) {
	if from != "" {
		return nil, &CircleError{from, d.own, datacenter}
	}
	c := d.datacenters[strings.ToLower(datacenter)]
	if c == nil {
		return nil, &NoPathError{datacenter, d.Names()}
	}
	return c.pool, nil
}

// A CircleError says that a request was to be forwarded for the second time.
type CircleError struct{ From, Here, To string }

// Error says how the request travelled, and what to do.
func (e *CircleError) Error() string {
	return fmt.Sprintf("No path to datacenter %q: the request came to %q from %q and is not forwarded again; ask an agent whose -datacenter is right",
		e.To, e.Here, e.From)
}
