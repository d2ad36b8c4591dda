package agent

import (
	"strings"
	"testing"

	"praetor/raft"
)

// Consul operators write peers.json by hand, in either of two formats.
func TestParsePeersAcceptsBothConsulFormats(t *testing.T) {
	self := raft.Peer{ID: "a", Addr: "10.0.0.1:8300"}
	old := raft.Configuration{Voters: []raft.Peer{self, {ID: "b", Addr: "10.0.0.2:8300"}, {ID: "c", Addr: "10.0.0.3:8300"}}}
	for _, c := range []struct{ file, want string }{
		{`["10.0.0.1:8300"]`, "voters a"},
		{`["10.0.0.1:8300", "10.0.0.3:8300"]`, "voters a c"},
		{`["10.0.0.2:8300"]`, "this server (a at 10.0.0.1:8300) is not listed in the file"},
		{`["10.0.0.1:8300", "10.0.0.9:8300"]`, "no server at 10.0.0.9:8300"},
		{`[{"id": "A", "address": "10.0.0.1:8300", "non_voter": false}]`, "voters a"},
		{`[{"id": "a", "address": "10.0.0.1:8300"}, {"id": "b", "address": "10.0.0.2:8300", "non_voter": true}]`, "voters a learners b"},
		{`[{"id": "a", "address": "10.0.0.1:8300"}, {"id": "new", "address": "10.0.0.9:8300"}]`, "voters a learners new"},
		{`[{"id": "a", "address": "x", "non_voter": true}]`, "no voter"},
		{`[]`, "is not listed in the file"},
		{`{"a": 1}`, "cannot unmarshal"},
		{``, "unexpected end"},
	} {
		got, err := parsePeers([]byte(c.file), self, old)
		text := got.String()
		if err != nil {
			text = err.Error()
		}
		if !strings.Contains(text, c.want) || err == nil && text != c.want {
			t.Errorf("parsePeers(%s) = %s, want %s", c.file, text, c.want)
		}
	}
}
