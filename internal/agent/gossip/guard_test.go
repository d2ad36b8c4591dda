package gossip

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"praetor/internal/datadir"
	"praetor/internal/lib/network"
	"praetor/internal/lib/wire"
	"praetor/swim"
	"praetor/swim/keyring"
)

func testKey(t testing.TB, fill byte) keyring.Key {
	t.Helper()
	k, err := keyring.NewKey(bytes.Repeat([]byte{fill}, 16))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// testGuard returns a guard with the given keys, and the buffer that it logs
// to. Without keys, gossip is not encrypted.
func testGuard(t testing.TB, label string, keys ...keyring.Key) (*Guard, *bytes.Buffer) {
	t.Helper()
	var out bytes.Buffer
	g := newGuard(label, slog.New(slog.NewTextHandler(&out, nil)))
	if len(keys) > 0 {
		r, err := keyring.New(keys...)
		if err != nil {
			t.Fatal(err)
		}
		g.ring.Store(r)
	}
	return g, &out
}

func tempDir(t *testing.T) *datadir.Dir { return datadir.New(t.TempDir(), datadir.Options{}) }

// storedIn makes g keep its keys in data, and returns g.
func storedIn(data *datadir.Dir, g *Guard) *Guard {
	g.data, g.ringFile = data, datadir.KeyringLAN
	return g
}

var peerAddr = netip.MustParseAddrPort("10.0.0.7:8301")

// Each case checks whether the receiver accepts the sender's datagram. Rejected
// datagrams must be counted under the right reason.
func TestDatagramsBetweenAgents(t *testing.T) {
	k1, k2 := testKey(t, 1), testKey(t, 2)
	acceptingPlaintext := func(g *Guard) *Guard { g.acceptPlaintext = true; return g }
	sendingPlaintext := func(g *Guard) *Guard { g.sendPlaintext = true; return g }
	guard := func(label string, keys ...keyring.Key) *Guard { g, _ := testGuard(t, label, keys...); return g }
	for _, c := range []struct {
		name           string
		from, to       *Guard
		wantDropReason string
	}{
		{"both unencrypted", guard("dc1"), guard("dc1"), ""},
		{"the same key", guard("dc1", k1), guard("dc1", k1), ""},
		{"an older key", guard("dc1", k1), guard("dc1", k2, k1), ""},
		{"different key", guard("dc1", k1), guard("dc1", k2), dropUndecryptable},
		{"different datacenter", guard("dc1", k1), guard("dc2", k1), dropUndecryptable},
		{"receiver has no key", guard("dc1", k1), guard("dc1"), dropNoKey},
		{"sender has no key", guard("dc1"), guard("dc1", k1), dropUnencrypted},
		{"upgrade, first step: key set, verification off", sendingPlaintext(guard("dc1", k1)), guard("dc1"), ""},
		{"upgrade, first step, reverse direction", guard("dc1"), acceptingPlaintext(guard("dc1", k1)), ""},
		{"upgrade, second step: outgoing on", guard("dc1", k1), acceptingPlaintext(sendingPlaintext(guard("dc1", k1))), ""},
		{"upgrade, third step: incoming on", guard("dc1", k1), guard("dc1", k1), ""},
		{"upgrade, incoming on too early", sendingPlaintext(guard("dc1", k1)), guard("dc1", k1), dropUnencrypted},
	} {
		b, _ := c.from.seal(keyring.Datagram, keyring.Nonce{}, []byte("\x01gossip"))
		// Send a rejected datagram three times to check that every drop is counted. An
		// accepted one is sent once, because a repeat could be dropped as a replay.
		for range 3 {
			got, ok := c.to.openDatagram(peerAddr, bytes.Clone(b))
			if c.wantDropReason == "" && (!ok || string(got) != "\x01gossip") {
				t.Errorf("%s: got %q", c.name, got)
			}
			if c.wantDropReason == "" {
				break
			}
			if ok {
				t.Errorf("%s: datagram accepted, want it dropped", c.name)
			}
		}
		for _, reason := range dropReasons {
			want := uint64(0)
			if reason == c.wantDropReason {
				want = 3
			}
			if n := c.to.Dropped()[reason]; n != want {
				t.Errorf("%s: got %d drops for %s, want %d", c.name, n, reason, want)
			}
		}
	}
}

// Each drop reason is logged once a minute, with advice for the operator and without
// any key material.
func TestDroppedGossipIsLoggedOnce(t *testing.T) {
	sender, _ := testGuard(t, "dc1", testKey(t, 'S'))
	receiver, log := testGuard(t, "dc1", testKey(t, 'T'))
	for i := range 50 {
		b, _ := sender.seal(keyring.Datagram, keyring.Nonce{}, []byte{byte(i)})
		receiver.openDatagram(peerAddr, b)
	}
	receiver.openDatagram(peerAddr, []byte("\x01clear"))
	if n := strings.Count(log.String(), "\n"); n != 2 {
		t.Errorf("got %d log lines, want 2:\n%s", n, log)
	}
	for _, want := range []string{"different -encrypt key", "10.0.0.7", "not encrypted"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("log does not contain %q:\n%s", want, log)
		}
	}
	if strings.Contains(log.String(), "TTTT") {
		t.Errorf("log contains a key:\n%s", log)
	}
}

// Replayed and oversized datagrams are dropped and counted.
func TestReplayedAndOversizedDatagramsAreDropped(t *testing.T) {
	g, _ := testGuard(t, "dc1", testKey(t, 1))
	b, _ := g.seal(keyring.Datagram, keyring.Nonce{}, []byte("once"))
	if _, ok := g.openDatagram(peerAddr, b); !ok {
		t.Fatal("original datagram was dropped")
	}
	if _, ok := g.openDatagram(peerAddr, b); ok || g.Dropped()[dropReplay] != 1 {
		t.Error("replayed datagram was accepted or not counted")
	}
	if _, ok := g.openDatagram(peerAddr, make([]byte, swim.MaxPacket+keyring.Overhead+1)); ok || g.Dropped()[dropOversized] != 1 {
		t.Error("oversized datagram was accepted or not counted")
	}
}

// A datagram must still fit the size limit after encryption.
func TestSealedDatagramFitsSizeLimit(t *testing.T) {
	g, _ := testGuard(t, "dc1", testKey(t, 1))
	b, _ := g.seal(keyring.Datagram, keyring.Nonce{}, make([]byte, g.MaxPlaintext(1400)))
	if len(b) != 1400 {
		t.Errorf("sealed datagram is %d bytes, want 1400", len(b))
	}
}

// serveKeyringPort starts a port that serves only keyring requests, and returns its
// address.
func serveKeyringPort(t *testing.T, g *Guard) netip.AddrPort {
	t.Helper()
	port, err := Listen(network.System, netip.MustParseAddrPort("127.0.0.1:0"), g, g.log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { port.udp.Close(); port.tcp.Close() })
	go port.Run(t.Context())
	return port.tcp.Addr().(*net.TCPAddr).AddrPort()
}

// An attacker records an operator's key change and replays it later.
func TestReplayedKeyChangeHasNoEffect(t *testing.T) {
	k1, k2 := testKey(t, 1), testKey(t, 2)
	member, _ := testGuard(t, "dc1", k1, k2)
	operator, _ := testGuard(t, "dc1", k1, k2)
	addr := serveKeyringPort(t, member)

	c, err := net.Dial("tcp", addr.String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var recorded [2][]byte
	var previous keyring.Nonce
	for i, req := range []keyring.Request{{Op: keyring.List}, {Op: keyring.Use, Key: k2}} {
		b, n := operator.seal(keyring.Control, previous, keyring.AppendRequest(nil, req))
		recorded[i] = b
		c.Write(wire.AppendFrame(nil, b))
		reply, err := wire.ReadFrame(c, nil, maxKeyringFrame)
		if err != nil {
			t.Fatal(err)
		}
		if _, previous, err = operator.open(keyring.Control, n, reply); err != nil {
			t.Fatal(err)
		}
	}
	if member.ring.Load().Primary() != k2 {
		t.Fatal("the original request did not change the primary key")
	}
	member.Do(keyring.Request{Op: keyring.Use, Key: k1})

	attacker, err := net.Dial("tcp", addr.String())
	if err != nil {
		t.Fatal(err)
	}
	defer attacker.Close()
	for i, b := range recorded {
		attacker.Write(wire.AppendFrame(nil, b))
		attacker.SetReadDeadline(time.Now().Add(streamTimeout))
		_, err := wire.ReadFrame(attacker, nil, maxKeyringFrame)
		if (err == nil) != (i == 0) {
			t.Errorf("replay of frame %d: err = %v; want a reply only to frame 0", i, err)
		}
	}
	// Replaying only the second frame must fail too.
	secondOnly, err := net.Dial("tcp", addr.String())
	if err != nil {
		t.Fatal(err)
	}
	defer secondOnly.Close()
	secondOnly.Write(wire.AppendFrame(nil, recorded[1]))
	if _, err := wire.ReadFrame(secondOnly, nil, maxKeyringFrame); err == nil {
		t.Error("got a reply to the replayed change request")
	}
	if member.ring.Load().Primary() != k1 {
		t.Error("the replay changed the primary key")
	}
}

// A key change must be rejected as the first request on a connection, even if the
// sender has a valid key.
func TestKeyChangeRequiresPrecedingList(t *testing.T) {
	k1, k2 := testKey(t, 1), testKey(t, 2)
	member, _ := testGuard(t, "dc1", k1)
	operator, _ := testGuard(t, "dc1", k1)
	c, err := net.Dial("tcp", serveKeyringPort(t, member).String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, _, err := operator.roundTrip(c, keyring.Nonce{}, keyring.Request{Op: keyring.Install, Key: k2}); err == nil {
		t.Error("install as the first request succeeded, want an error")
	}
	if member.ring.Load().Has(k2) {
		t.Error("the key was installed")
	}
}

// Keys must be encrypted even if the agent still sends and accepts other
// messages without encryption.
func TestKeysAreAlwaysSentEncrypted(t *testing.T) {
	g, _ := testGuard(t, "dc1", testKey(t, 1))
	g.sendPlaintext, g.acceptPlaintext = true, true
	secret := keyring.AppendReply(nil, keyring.Reply{Keys: []keyring.Key{testKey(t, 'S')}})
	if _, _, err := g.open(keyring.Control, keyring.Nonce{}, secret); err == nil {
		t.Error("an unencrypted reply was accepted")
	}
	if b, _ := g.seal(keyring.Control, keyring.Nonce{}, secret); bytes.Contains(b, []byte("SSSS")) {
		t.Error("a reply was sent unencrypted")
	}
}

// The keyring file must preserve the keys across a restart, be readable only by its
// owner, and take precedence over the configured key.
func TestKeyringFilePersistsKeys(t *testing.T) {
	data := tempDir(t)
	path := data.Path(datadir.KeyringLAN)
	k1, k2 := testKey(t, 1), testKey(t, 2)
	first, _ := testGuard(t, "dc1")
	if err := storedIn(data, first).loadRing(k1); err != nil {
		t.Fatal(err)
	}
	for _, req := range []keyring.Request{{Op: keyring.Install, Key: k2}, {Op: keyring.Use, Key: k2}} {
		if reply := first.Do(req); reply.Err != "" {
			t.Fatal(reply.Err)
		}
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("keyring file mode = %v, %v; want 0600", info.Mode(), err)
	}
	second, log := testGuard(t, "dc1")
	if err := storedIn(data, second).loadRing(k1); err != nil {
		t.Fatal(err)
	}
	if got := second.ring.Load().Keys(); len(got) != 2 || got[0] != k2 {
		t.Errorf("got %d keys (k2 is primary: %v), want 2 with k2 as primary", len(got), got[0] == k2)
	}
	if !strings.Contains(log.String(), "the file takes precedence") {
		t.Errorf("log does not mention that the file takes precedence: %s", log)
	}
	// A change that cannot be saved must not be applied, because a restart would lose
	// it.
	os.RemoveAll(filepath.Dir(path))
	os.WriteFile(filepath.Dir(path), nil, 0o600)
	if reply := second.Do(keyring.Request{Op: keyring.Use, Key: k1}); reply.Err == "" || second.ring.Load().Primary() != k2 {
		t.Errorf("Use with an unwritable file: Err = %q, want an error and no change", reply.Err)
	}
}

// The error must say what to do, and must not contain a key.
func TestLoadRingRejectsInvalidFile(t *testing.T) {
	for text, want := range map[string]string{
		`["c2VjcmV0"`:            "not a JSON list",
		`["c2VjcmV0"]`:           "16, 24 or 32 bytes",
		`[]`:                     "no keys",
		`["c2VjcmV0 not one"]`:   "base64",
		strings.Repeat(" ", 5e3): "at most",
	} {
		data := tempDir(t)
		data.Write(datadir.KeyringLAN, []byte(text))
		g, _ := testGuard(t, "dc1")
		err := storedIn(data, g).loadRing(testKey(t, 1))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "c2Vj") {
			t.Errorf("loadRing(%.20q): unexpected result %v", text, err)
		}
	}
}

// A stream exchange succeeds only if the client has the server's key.
func TestExchangeRequiresMatchingKey(t *testing.T) {
	k1, k2 := testKey(t, 1), testKey(t, 2)
	server, _ := testGuard(t, "dc1", k1)
	port, err := Listen(network.System, netip.MustParseAddrPort("127.0.0.1:0"), server, server.log)
	if err != nil {
		t.Fatal(err)
	}
	defer port.udp.Close()
	defer port.tcp.Close()
	port.Stream = func(_ context.Context, _ netip.AddrPort, b []byte) ([]byte, error) {
		return append([]byte("re: "), b...), nil
	}
	go port.Run(t.Context())
	to := port.tcp.Addr().(*net.TCPAddr).AddrPort()
	for _, c := range []struct {
		keys []keyring.Key
		ok   bool
	}{{[]keyring.Key{k1}, true}, {[]keyring.Key{k2}, false}, {nil, false}} {
		g, _ := testGuard(t, "dc1", c.keys...)
		client := &Port{net: network.System, Guard: g, log: g.log}
		b, err := client.exchange(t.Context(), swim.Stream{To: to, Data: []byte("\x01hello")})
		if ok := err == nil && string(b) == "re: \x01hello"; ok != c.ok {
			t.Errorf("exchange with keys %v: unexpected result %q, %v", c.keys, b, err)
		}
		if !c.ok && err != errRejected {
			t.Errorf("exchange with keys %v = %v, want errRejected", c.keys, err)
		}
	}
}

// The configured key is tried only for exchanges that this agent starts, and only until
// the agent has decrypted a message from another member.
func TestFallsBackToConfiguredKeyWhenRingIsRejected(t *testing.T) {
	oldKey, newKey := testKey(t, 1), testKey(t, 2)
	server, _ := testGuard(t, "dc1", newKey)
	port, err := Listen(network.System, netip.MustParseAddrPort("127.0.0.1:0"), server, server.log)
	if err != nil {
		t.Fatal(err)
	}
	defer port.udp.Close()
	defer port.tcp.Close()
	port.Stream = func(context.Context, netip.AddrPort, []byte) ([]byte, error) { return []byte("\x01welcome"), nil }
	go port.Run(t.Context())
	send := func(g *Guard) error {
		_, err := (&Port{net: network.System, Guard: g, log: g.log}).exchange(t.Context(),
			swim.Stream{To: port.tcp.Addr().(*net.TCPAddr).AddrPort(), Data: []byte("\x01hello")})
		return err
	}
	data := tempDir(t)
	newStaleGuard := func() *Guard {
		old, _ := testGuard(t, "dc1", oldKey)
		if err := storedIn(data, old).save(old.ring.Load()); err != nil {
			t.Fatal(err)
		}
		g, _ := testGuard(t, "dc1")
		if err := storedIn(data, g).loadRing(newKey); err != nil {
			t.Fatal(err)
		}
		return g
	}
	datagram := func(k keyring.Key) []byte {
		g, _ := testGuard(t, "dc1", k)
		b, _ := g.seal(keyring.Datagram, keyring.Nonce{}, []byte("\x01news"))
		return b
	}

	g := newStaleGuard()
	if _, ok := g.openDatagram(peerAddr, datagram(newKey)); ok {
		t.Error("accepted a datagram sealed with a key that is not in the ring")
	}
	if err := send(g); err != nil {
		t.Errorf("exchange with the configured key failed: %v", err)
	}
	saved, err := g.readRing()
	if err != nil || saved.Primary() != newKey || !saved.Has(oldKey) || g.ring.Load().Primary() != newKey {
		t.Errorf("saved ring lacks the old key or the new primary key (err = %v)", err)
	}

	g = newStaleGuard()
	if _, ok := g.openDatagram(peerAddr, datagram(oldKey)); !ok {
		t.Fatal("rejected a datagram sealed with the ring's key")
	}
	if err := send(g); err != errRejected {
		t.Errorf("exchange after decrypting a peer's datagram = %v, want errRejected", err)
	}
}

// No datagram may cause a panic. With a key, only datagrams that were sealed
// with it are accepted.
func FuzzGuard(f *testing.F) {
	sender, _ := testGuard(f, "dc1", testKey(f, 1))
	// fixed nonce, so that all fuzz workers get the same bytes
	b := sender.ring.Load().Seal(nil, keyring.Context{Label: sender.label, Kind: keyring.Datagram}, keyring.Nonce{9}, []byte("genuine"))
	f.Add(b)
	f.Add([]byte("\x01clear"))
	f.Fuzz(func(t *testing.T, in []byte) {
		encrypted, _ := testGuard(t, "dc1", testKey(t, 1))
		if got, ok := encrypted.openDatagram(peerAddr, in); ok && !bytes.Equal(in, b) {
			t.Fatalf("%x was accepted as %q", in, got)
		}
		unencrypted, _ := testGuard(t, "dc1")
		unencrypted.openDatagram(peerAddr, in)
	})
}
