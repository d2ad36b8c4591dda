package keyring

// recentSize is the number of nonces that Recent retains. A busy member receives that
// many in a few seconds.
const recentSize = 4096

// Recent tracks the nonces of recent messages to detect replays. The zero value is
// empty and ready to use.
type Recent struct {
	seen  map[Nonce]struct{}
	order []Nonce // a ring buffer once it is full
	next  int     // the index of the oldest nonce in order
}

// Add records a nonce, evicting the oldest one if the set is full. It reports whether
// the nonce is new.
func (r *Recent) Add(n Nonce) bool {
	if _, known := r.seen[n]; known {
		return false
	}
	if r.seen == nil {
		r.seen = make(map[Nonce]struct{})
	}
	r.seen[n] = struct{}{}
	if len(r.order) < recentSize {
		r.order = append(r.order, n)
		return true
	}
	delete(r.seen, r.order[r.next])
	r.order[r.next] = n
	r.next = (r.next + 1) % recentSize
	return true
}
