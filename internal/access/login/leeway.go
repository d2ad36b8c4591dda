package login

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// leeway is a tolerance for the times in a JWT, in seconds. Below zero it is none.
type leeway float64

const (
	defaultSkew leeway = 60
	maxLeeway   leeway = 24 * 60 * 60

	// minNanoseconds is the smallest bare number that counts nanoseconds, as all do in
	// Consul. Smaller ones count seconds: nobody means a leeway below a millisecond.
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

// FromConsul rewrites the leeways in a Config of Consul that would count seconds here.
func FromConsul(config map[string]any) {
	for key, v := range config { // unordered: changes each entry by itself
		n, err := strconv.ParseFloat(fmt.Sprint(v), 64)
		if strings.HasSuffix(strings.ToLower(key), "leeway") && err == nil && n > 0 && n < minNanoseconds {
			config[key] = time.Duration(n).String()
		}
	}
}
