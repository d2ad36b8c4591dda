package shrink

import (
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/server"
	"praetor/raft"
	"praetor/sim/scenario"
	"praetor/sim/world"
)

// Replacing the rates with a line for each lost, duplicated, or delayed packet gives
// the same run.
func TestNamedPacketsReproduceRates(t *testing.T) {
	s := &shrinker{seed: 1, lines: []string{
		"servers 3 expect=3", "agents 1", "network loss=5% duplicate=10% reorder=5% tail=3%",
		"at 5s clients 2 keys=2 think=100ms", "at 7s crash leader", "at 9s restart all", "at 12s wait 1s",
	}}
	messages := func(lines []string) (out []string) {
		sc, err := scenario.Parse("test", strings.Join(lines, "\n"))
		if err != nil {
			t.Fatal(err)
		}
		var trace strings.Builder
		r, err := world.Play(sc, world.Options{Seed: 1, Verbose: true, Out: &trace})
		if err != nil || r.Failure != nil {
			t.Fatal(err, r.Failure)
		}
		for line := range strings.Lines(trace.String()) {
			if strings.Contains(line, "->") && !strings.Contains(line, " -- ") {
				out = append(out, line)
			}
		}
		return out
	}
	named := s.withNamedPackets()
	want, got := messages(s.lines), messages(named)
	if n := countNamedPackets(named); n < 100 || slices.ContainsFunc(named, hasRate) || !slices.Equal(got, want) {
		for i := range want {
			if i < len(got) && want[i] != got[i] {
				t.Logf("%s%s", want[i], got[i])
				break
			}
		}
		t.Errorf("named %d packets; the original run has %d messages and the rewritten run has %d; want identical runs with at least 100 named packets",
			n, len(want), len(got))
	}
}

// The planted bug corrupts a server's entries once two heartbeats reach it at the same
// time, as happens after a TCP retransmission. It therefore fails only under packet
// loss, and the shrunk scenario must name the lost packet.
func TestLossDependentFailureShrinksToNamedPacket(t *testing.T) {
	bug := func() world.Tamper {
		lastHeartbeat, corrupting := map[string]time.Duration{}, map[string]bool{}
		return func(to string, now time.Duration, b *server.PeerBody) {
			if b.Raft == nil {
				return
			}
			switch m := b.Raft.Body.(type) {
			case raft.Heartbeat:
				corrupting[to] = corrupting[to] || lastHeartbeat[to] == now
				lastHeartbeat[to] = now
			case raft.AppendRequest:
				if corrupting[to] && len(m.Entries) > 0 && m.Entries[0].Kind == raft.EntryCommand {
					m.Entries[0].Data[len(m.Entries[0].Data)-1] ^= 1
				}
			}
		}
	}
	sc, err := scenario.Parse("test", "servers 3 expect=3\nnetwork loss=5% duplicate=5%\nwait 3s\nclients 1 keys=1 think=100ms\nwait 3s\n")
	if err != nil {
		t.Fatal(err)
	}
	s := &shrinker{seed: 1, tamper: bug}
	if err := s.load(sc); err != nil {
		t.Fatal(err)
	}
	s.shrink()
	if n := countNamedPackets(s.lines); n == 0 || n > 2 || slices.ContainsFunc(s.lines, hasRate) {
		t.Errorf("named %d packets after %d runs, want 1 or 2 and no rates:\n%s", n, s.runs, strings.Join(s.lines, "\n"))
	}
}
