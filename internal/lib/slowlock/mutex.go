// Package slowlock provides what code that waits for a long time needs: a mutex that
// may be held while blocking, a sleep that can be canceled, and a signal to wake up.
package slowlock

import "sync"

// Mutex is a lock for critical sections that wait on the network or a timer. Under
// testing/synctest, a goroutine blocked on a sync.Mutex prevents virtual time from
// advancing, so the holder would never finish. The zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{}
}

func (m *Mutex) channel() chan struct{} {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	return m.held
}

// Lock locks m, blocking until it is available.
func (m *Mutex) Lock() { m.channel() <- struct{}{} }

// Unlock unlocks m. It panics if m is not locked.
func (m *Mutex) Unlock() {
	select {
	case <-m.channel():
	default:
		panic("unlock of an unlocked mutex")
	}
}
