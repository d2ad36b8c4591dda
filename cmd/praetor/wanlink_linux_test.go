package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"praetor/internal/dev/process"
)

// wanLink connects two datacenters, each of which is a host on a lan. Every packet
// between them passes through the test, which can delay or drop it.
type wanLink struct {
	delay       atomic.Int64 // per packet, in nanoseconds
	partitioned atomic.Bool
}

// newWANLink connects the first two hosts of l and returns their addresses on the link.
// It skips the test if the process lacks permission.
func newWANLink(t *testing.T, l *lan) (*wanLink, [2]string) {
	t.Helper()
	link := &wanLink{}
	ips := [2]string{"10.214.1.1", "10.214.2.1"}
	var ends [2]*os.File
	for i := range ends {
		name := strings.Replace(l.cable(i), "praetor", "wan", 1)
		end, err := openTUN(name)
		if err != nil {
			t.Skipf("cannot create a link: %v", err)
		}
		ends[i] = end
		host := l.host(i)
		l.mustRunIP("link", "set", name, "netns", host)
		l.mustRunIP("-n", host, "addr", "add", ips[i]+"/32", "dev", name)
		l.mustRunIP("-n", host, "link", "set", name, "up")
		l.mustRunIP("-n", host, "route", "add", "10.214.0.0/16", "dev", name, "src", ips[i])
	}
	var wg sync.WaitGroup
	wg.Go(func() { link.forward(ends[0], ends[1]) })
	wg.Go(func() { link.forward(ends[1], ends[0]) })
	t.Cleanup(func() {
		ends[0].Close()
		ends[1].Close()
		wg.Wait()
	})
	return link, ips
}

// forward copies packets from one end to the other until from is closed.
func (l *wanLink) forward(from, to *os.File) {
	for b := make([]byte, 64<<10); ; {
		n, err := from.Read(b)
		if err != nil {
			return
		}
		packet := slices.Clone(b[:n])
		time.AfterFunc(time.Duration(l.delay.Load()), func() {
			if !l.partitioned.Load() {
				to.Write(packet)
			}
		})
	}
}

// openTUN creates a network interface whose packets the test reads and writes.
func openTUN(name string) (*os.File, error) {
	fd, err := syscall.Open("/dev/net/tun", syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	var request struct { // struct ifreq
		name  [syscall.IFNAMSIZ]byte
		flags uint16
		_     [22]byte
	}
	copy(request.name[:], name)
	request.flags = syscall.IFF_TUN | syscall.IFF_NO_PI
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), syscall.TUNSETIFF, uintptr(unsafe.Pointer(&request))); errno != 0 {
		syscall.Close(fd)
		return nil, fmt.Errorf("create interface %s: %w", name, errno)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// TestLinkBetweenDatacenters slows, partitions and heals the link between two
// datacenters. Requests within a datacenter must be unaffected.
func TestLinkBetweenDatacenters(t *testing.T) {
	t.Parallel()
	l, ips := newLAN(t, 2)
	link, wan := newWANLink(t, l)
	dir := configDirWith(t, map[string]string{
		"gossip.json": `{"gossip_wan": {"probe_interval": "500ms", "probe_timeout": "300ms", "suspicion_mult": 4}}`,
	})
	ps := make(process.Cluster, 2)
	for i := range ps {
		ps[i] = l.agent(i, ips[i])
		ps[i].Args = []string{"-server", "-bootstrap", fmt.Sprintf("-dc=dc%d", i+1), "-node=s1", "-bind=" + wan[i],
			"-config-dir=" + dir, "-retry-join-wan=" + wan[0], "-retry-join-wan=" + wan[1]}
		ps[i].Start()
	}
	dc1, dc2 := ps[0].AwaitReady(), ps[1].AwaitReady()
	checkRemoteValue := func(want string) func() string {
		return func() string {
			started := time.Now()
			resp, err := dc1.Do("GET", "/v1/kv/a?raw&dc=dc2", "")
			if err != nil || resp.Body != want {
				return fmt.Sprintf("a in dc2 is not %q: %v %d %s", want, err, resp.Status, resp.Body)
			}
			t.Logf("read a from dc2 in %v", time.Since(started).Round(time.Millisecond))
			return ""
		}
	}
	dc2.MustDo(200, "PUT", "/v1/kv/a", "1")
	process.Eventually(t, checkRemoteValue("1"))

	link.delay.Store(int64(100 * time.Millisecond))
	dc1.MustDo(200, "PUT", "/v1/kv/a?dc=dc2", "slow")
	process.Eventually(t, checkRemoteValue("slow"))

	// A blocking query is waiting in dc2 when the link is partitioned.
	index := dc1.MustDo(200, "GET", "/v1/kv/a?dc=dc2", "").Header.Get("X-Consul-Index")
	waiting := make(chan process.Response, 1)
	go func() {
		resp, _ := dc1.Do("GET", "/v1/kv/a?dc=dc2&wait=5s&index="+index, "")
		waiting <- resp
	}()
	link.partitioned.Store(true)
	for i, p := range ps {
		p.MustDo(200, "PUT", "/v1/kv/local", "available")
		process.Eventually(t, func() string {
			for _, m := range process.GetJSON[[]struct {
				Name   string
				Status int
			}](p, "/v1/agent/members?wan=1") {
				if m.Name == fmt.Sprintf("s1.dc%d", 2-i) && m.Status == 4 { // failed
					return ""
				}
			}
			return p.IP + " has not detected that the other datacenter is unreachable"
		})
	}
	if resp := <-waiting; resp.Status == 200 {
		t.Errorf("a query across the partition returned %s", resp.Body)
	}
	started := time.Now()
	resp, err := dc1.Do("GET", "/v1/kv/a?dc=dc2", "")
	if err != nil || resp.Status != 500 {
		t.Errorf("read across the partition: %v %d %s", err, resp.Status, resp.Body)
	}
	t.Logf("after %v a read across the partition returned: %s", time.Since(started).Round(time.Millisecond), resp.Body)

	link.partitioned.Store(false)
	link.delay.Store(int64(5 * time.Millisecond))
	process.Eventually(t, checkRemoteValue("slow"))
}
