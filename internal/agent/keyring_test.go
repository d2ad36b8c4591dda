package agent

import (
	"bytes"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/agent/gossip"
	"praetor/internal/lib/network/memnet"
	"praetor/internal/lib/panics"
	"praetor/swim"
	"praetor/swim/keyring"
)

func TestPanicInKeyringRequestCountsAsFailedMember(t *testing.T) {
	a := agentAPI{Agent: &Agent{nodeID: "a", log: slog.New(slog.DiscardHandler)}}
	p := keyPool{members: []swim.Member{{Name: "a", ID: "a"}}} // its nil guard panics
	out := p.tally("dc1", a.queryAll(t.Context(), p, keyring.Request{Op: keyring.List}))
	if out.Error == "" || !strings.Contains(out.Messages["a"], panics.ErrInternal.Error()) {
		t.Errorf("result = %+v, want an internal error for member a", out)
	}
}

// One member of either pool is enough to stop a change in both.
func TestKeyChangeNeedsEveryMemberOfEveryPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, encrypt := memnet.New(1), "-encrypt="+gossipKey
		server := startInMemory(t, n, 1, "", encrypt, "-server", "-bootstrap")
		client := startInMemory(t, n, 2, "", encrypt, "-node=client", "-retry-join=10.0.0.1")
		remote := startInMemory(t, n, 3, "", encrypt, "-server", "-bootstrap", "-datacenter=dc2", "-retry-join-wan=10.0.0.1")
		time.Sleep(5 * time.Second)
		guards := []*gossip.Guard{
			client.lan.Guard, remote.server.federation.Pool.Guard, server.lan.Guard, server.server.federation.Pool.Guard,
		}
		change := func(op keyring.Op, key keyring.Key, wantOK bool) {
			t.Helper()
			keys := func() (all []keyring.Key) {
				for _, g := range guards {
					all = append(all, g.Keys()...)
				}
				return all
			}
			before := keys()
			out, err := server.Keyring(t.Context(), keyring.Request{Op: op, Key: key}, false)
			if err != nil || len(out) != 2 || out[0].NumNodes != 2 || out[1].NumNodes != 2 {
				t.Fatalf("%v: got %+v, %v; want two pools of two members", op, out, err)
			}
			if ok := out[0].Error+out[1].Error == ""; ok != wantOK || slices.Equal(before, keys()) == wantOK {
				t.Errorf("%v: got %+v, want success and an effect = %t", op, out, wantOK)
			}
		}
		for i, odd := range guards[:2] {
			old := server.lan.Guard.Keys()[0]
			key, _ := keyring.NewKey(bytes.Repeat([]byte{byte(i)}, 16))
			for _, g := range guards {
				if g != odd {
					g.Do(keyring.Request{Op: keyring.Install, Key: key})
				}
			}
			change(keyring.Use, key, false)
			change(keyring.Install, key, true)
			odd.Do(keyring.Request{Op: keyring.Use, Key: key})
			change(keyring.Remove, key, false)
			heal := n.AddRule(memnet.Rule{To: netip.AddrFrom4([4]byte{10, 0, 0, byte(2 + i)}), Delay: time.Hour})
			time.AfterFunc(time.Millisecond, heal)
			change(keyring.Use, key, false)
			change(keyring.Use, key, true)
			change(keyring.Remove, old, true)
		}
	})
}
