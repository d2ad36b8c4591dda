// Package loopback gives each test its own network on the loopback device, for
// agents that listen on fixed ports:
//
//	net := loopback.Net(t) // "127.16.3."
//	start("-bind=" + net + "1")
//	start("-bind=" + net + "2")
package loopback

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
)

// The networks are 127.A.B.0/24, with A starting at firstOctet. Lower values are
// reserved for the examples in the docs, which need short addresses.
const firstOctet, numNets = 16, 200 * 250

var attempts atomic.Int64

// Net returns the first three octets of a network. No other test on this machine gets
// the same network until this test ends.
func Net(t testing.TB) string {
	t.Helper()
	prefix, release, err := Acquire()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return prefix
}

// Acquire is like Net but does not need a test; call release to free the network. A
// process owns a network by listening on its last address, so the network is freed if
// the process dies.
func Acquire() (prefix string, release func(), err error) {
	for range numNets {
		i := (int64(os.Getpid())*250 + attempts.Add(1)) % numNets // avoids reusing a network that was just released
		prefix = fmt.Sprintf("127.%d.%d.", firstOctet+i/250, i%250)
		l, err := net.Listen("tcp", prefix+"254:8500")
		if err == nil {
			return prefix, func() { l.Close() }, nil
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			return "", nil, fmt.Errorf("acquire loopback network: %w", err)
		}
	}
	return "", nil, errors.New("acquire loopback network: all are in use")
}
