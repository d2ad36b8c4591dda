package main

import (
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"time"
)

// DNS query types (RFC 1035, 3.2.2; RFC 2782).
const (
	typeA   = 1
	typeSRV = 33
)

// dnsTimeout is the time after which a query counts as lost.
const dnsTimeout = 2 * time.Second

// dnsQuery encodes a query for name (RFC 1035, 4.1), with EDNS0 (RFC 6891) for
// responses of up to 1232 bytes. The first two bytes are the ID.
func dnsQuery(name string, qtype uint16) []byte {
	b := []byte{0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 1} // recursion desired; one question, one OPT
	for label := range strings.SplitSeq(name, ".") {
		b = append(append(b, byte(len(label))), label...)
	}
	b = binary.BigEndian.AppendUint16(append(b, 0), qtype)
	b = binary.BigEndian.AppendUint16(b, 1) // class IN
	// The OPT record: root name, type 41, the UDP payload size, and no flags or
	// options.
	return append(b, 0, 0, 41, 1232>>8, 1232&0xff, 0, 0, 0, 0, 0, 0)
}

// dnsLoad repeats one query. Each worker has its own source port.
func dnsLoad(addr, name string, qtype uint16) opener {
	return func(int) (exchange, func() error, error) {
		c, err := net.Dial("udp", addr)
		if err != nil {
			return nil, nil, err
		}
		q, resp := dnsQuery(name, qtype), make([]byte, 4096)
		return func(seq int) error {
			binary.BigEndian.PutUint16(q, uint16(seq))
			if err := c.SetDeadline(time.Now().Add(dnsTimeout)); err != nil {
				return err
			}
			if _, err := c.Write(q); err != nil {
				return err
			}
			for {
				n, err := c.Read(resp)
				if err != nil {
					return err
				}
				// A DNS header has 12 bytes and starts with the ID.
				if n >= 12 && resp[0] == q[0] && resp[1] == q[1] { // skip late responses to earlier queries
					return checkDNSResponse(resp[:n])
				}
			}
		}, c.Close, nil
	}
}

// checkDNSResponse returns an error unless the response is successful and has answers.
func checkDNSResponse(b []byte) error {
	rcode, answers := b[3]&0xf, binary.BigEndian.Uint16(b[6:])
	if rcode != 0 || answers == 0 {
		return fmt.Errorf("DNS: response code %d with %d answers", rcode, answers)
	}
	return nil
}
