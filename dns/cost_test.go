package dns

import (
	"bytes"
	"encoding/binary"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"praetor/internal/dev/cost"
)

// queryWithPointers returns a query for a long name, with a HIP record that repeats the name
// n times by compression.
func queryWithPointers(t *testing.T, n int) []byte {
	b, err := new(dns.Msg).SetQuestion(strings.Repeat(strings.Repeat(`\000`, 60)+".", 4)+"consul.", dns.TypeA).Pack()
	if err != nil {
		t.Fatal(err)
	}
	b[headerSize-1] = 1 // one additional record
	b = append(b, 0, 0, byte(dns.TypeHIP), 0, dns.ClassINET, 0, 0, 0, 0)
	b = binary.BigEndian.AppendUint16(b, uint16(4+2*n))
	return append(append(b, 0, 0, 0, 0), bytes.Repeat([]byte{0xc0, headerSize}, n)...)
}

func TestCompressedNamesInQueryAreCheap(t *testing.T) {
	s, err := NewServer(DefaultConfig(), &memorySource{}, DefaultLimits(), rand.New(rand.NewPCG(1, 1)), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for n, want := range map[int]int{1900: dns.RcodeNameError, 32000: dns.RcodeFormatError} {
		query, r := queryWithPointers(t, n), new(dns.Msg)
		cost.Check(t, "query", func() int {
			err = r.Unpack(s.newWorker(TCP).respond(query, netip.Addr{}, nil))
			return len(query)
		})
		if err != nil || r.Rcode != want {
			t.Errorf("%d bytes: response code %d (error: %v), want %d", len(query), r.Rcode, err, want)
		}
	}
}
