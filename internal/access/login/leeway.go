package login

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// A leeway is a tolerance for the timestamps in a JWT, in seconds. A negative value
// means no tolerance.
type leeway float64

const (
	defaultSkew leeway = 60
	maxLeeway   leeway = 24 * 60 * 60

	// minNanoseconds is the smallest unitless number that is interpreted as
	// nanoseconds, which is Consul's unit. Smaller numbers are interpreted as seconds,
	// because a leeway below a millisecond is never intended.
	minNanoseconds = 1e6
)

// UnmarshalJSON accepts a duration such as "5s", or a number with or without quotes.
func (l *leeway) UnmarshalJSON(b []byte) error {
	text := string(b)
	if json.Unmarshal(b, &text) == nil && (text == "" || text == "null") {
		return nil
	}
	if d, err := time.ParseDuration(text); err == nil {
		*l = leeway(d.Seconds())
		return nil
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(n) || math.IsInf(n, 0) {
		return fmt.Errorf(`invalid leeway %.40s, expected a duration such as "30s"`, b)
	}
	if n >= minNanoseconds {
		n /= float64(time.Second)
	}
	*l = leeway(n)
	return nil
}

func (l leeway) seconds() float64 { return float64(min(max(0, l), maxLeeway)) }

// ConvertConsulLeeways rewrites the small unitless leeways in a Consul auth method
// Config as duration strings. Consul means nanoseconds, but this package would read
// them as seconds.
func ConvertConsulLeeways(config map[string]any) {
	for key, v := range config { // unordered: each entry is changed independently
		n, err := strconv.ParseFloat(fmt.Sprint(v), 64)
		if strings.HasSuffix(strings.ToLower(key), "leeway") && err == nil && n > 0 && n < minNanoseconds {
			config[key] = time.Duration(n).String()
		}
	}
}
