package transport

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"strconv"

	"praetor/internal/agent/durable"
	"praetor/internal/roster"
	"praetor/internal/server"
	"praetor/raft"
)

// FileCluster is a file in a client's data directory. It names the cluster that
// the client belongs to.
const FileCluster = "cluster.json"

// homeFile is a roster.Home in the form of its file. The ID is in hexadecimal,
// because people compare it with gossip and the servers' logs, which show it
// so.
type homeFile struct {
	Cluster string
	Servers []roster.HomeServer
}

// readHome reads which cluster this agent belongs to. Without a file, the agent
// belongs to none yet.
func readHome(path string) (roster.Home, error) {
	b, err := os.ReadFile(path)
	if path == "" || errors.Is(err, fs.ErrNotExist) {
		return roster.Home{}, nil
	}
	var k homeFile
	if err == nil {
		err = json.Unmarshal(b, &k)
	}
	var cluster uint64
	if err == nil {
		cluster, err = strconv.ParseUint(k.Cluster, 16, 64)
	}
	if err != nil {
		return roster.Home{}, fmt.Errorf("the file %s, which says to which cluster this agent belongs, cannot be read: %w; restore it, or remove it and let the agent use the servers that it meets first", path, err)
	}
	return roster.Home{Cluster: raft.ClusterID(cluster), Servers: k.Servers}, nil
}

func writeHome(path string, h roster.Home) error {
	if path == "" {
		return nil
	}
	b, err := json.Marshal(homeFile{strconv.FormatUint(uint64(h.Cluster), 16), h.Servers})
	if err != nil {
		return err
	}
	return durable.Replace(path, b)
}

// Remember makes the agent keep its cluster in a file, and reads the file if
// the agent has run before. If path is "", it does neither.
func (r *Servers) Remember(path string) (err error) {
	r.file = path
	r.list.Home, err = readHome(path)
	return err
}

// headerCluster is a header of forwarded requests. It names the cluster that
// the client agent belongs to. A server of another cluster refuses the request
// with status 421 and the name of its own cluster.
const headerCluster = "X-Praetor-Cluster"

// setCluster sets headerCluster. It removes a value that the previous hop has set.
func setCluster(h http.Header, home raft.ClusterID) {
	delete(h, headerCluster)
	if home != 0 {
		h[headerCluster] = []string{strconv.FormatUint(uint64(home), 16)}
	}
}

// errOtherCluster is the error of an attempt that such a server has refused.
var errOtherCluster = errors.New("the server is of another cluster than this agent")

// misdirectedError returns the error for a request that a server of another
// cluster has refused. It is a dial error, so that the request is sent to the
// next server, unless the request's body has been used up.
func misdirectedError(req *http.Request) error {
	if isStream(req) {
		return errOtherCluster
	}
	return dialError(errOtherCluster)
}

// OnlyOwn returns a handler that passes on the requests of agents that this
// server may serve, and refuses those of other clusters.
func OnlyOwn(status func() *server.Status, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if text := r.Header.Get(headerCluster); text != "" {
			home, err := strconv.ParseUint(text, 16, 64)
			if st := status(); err != nil || !st.Serves(raft.ClusterID(home)) {
				w.Header().Set(headerCluster, strconv.FormatUint(uint64(st.Cluster), 16))
				http.Error(w, errOtherCluster.Error(), http.StatusMisdirectedRequest)
				return
			}
		}
		h.ServeHTTP(w, r)
	})
}
