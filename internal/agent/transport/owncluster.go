package transport

import (
	"cmp"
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

// clusterFile is a roster.Home in the form of its file. The ID is in hexadecimal,
// because people compare it with gossip and the servers' logs, which show it
// so.
type clusterFile struct {
	Cluster string
	Epoch   raft.Epoch `json:",omitempty"`
	Servers []roster.KnownServer
}

// readClusterFile reads which cluster this agent belongs to. Without a file, the agent
// belongs to none yet.
func readClusterFile(path string) (roster.ClusterIdentity, error) {
	b, err := os.ReadFile(path)
	if path == "" || errors.Is(err, fs.ErrNotExist) {
		return roster.ClusterIdentity{}, nil
	}
	var file clusterFile
	if err == nil {
		err = json.Unmarshal(b, &file)
	}
	var cluster uint64
	if err == nil {
		cluster, err = strconv.ParseUint(file.Cluster, 16, 64)
	}
	if err != nil {
		return roster.ClusterIdentity{}, fmt.Errorf("the file %s, which says to which cluster this agent belongs, cannot be read: %w; restore it, or remove it and let the agent use the servers that it meets first", path, err)
	}
	return roster.ClusterIdentity{Identity: roster.Identity{Cluster: raft.ClusterID(cluster), Epoch: file.Epoch}, Servers: file.Servers}, nil
}

func writeClusterFile(path string, h roster.ClusterIdentity) error {
	if path == "" {
		return nil
	}
	b, err := json.Marshal(clusterFile{strconv.FormatUint(uint64(h.Cluster), 16), h.Epoch, h.Servers})
	if err != nil {
		return err
	}
	return durable.Replace(path, b)
}

// PersistCluster makes the agent keep its cluster in a file, and reads the file if
// the agent has run before. If path is "", it does neither.
func (r *Servers) PersistCluster(path string) (err error) {
	r.file = path
	r.list.OwnCluster, err = readClusterFile(path)
	return err
}

// These headers of a forwarded request hold the roster.Identity that the sender
// expects, in hexadecimal. A server with another identity rejects the request with
// status 421 and its own identity. Older releases ignore the epoch.
const (
	headerCluster = "X-Praetor-Cluster"
	headerEpoch   = "X-Praetor-Epoch"
)

// setCluster sets both headers. It removes values that the previous hop has set.
func setCluster(h http.Header, id roster.Identity) {
	delete(h, headerCluster)
	delete(h, headerEpoch)
	if id.Cluster != 0 {
		h[headerCluster] = []string{strconv.FormatUint(uint64(id.Cluster), 16)}
	}
	if id.Epoch != 0 {
		h[headerEpoch] = []string{strconv.FormatUint(uint64(id.Epoch), 16)}
	}
}

// clusterOf is the inverse of setCluster.
func clusterOf(h http.Header) (roster.Identity, error) {
	cluster, err1 := strconv.ParseUint(cmp.Or(h.Get(headerCluster), "0"), 16, 64)
	epoch, err2 := strconv.ParseUint(cmp.Or(h.Get(headerEpoch), "0"), 16, 64)
	return roster.Identity{Cluster: raft.ClusterID(cluster), Epoch: raft.Epoch(epoch)}, cmp.Or(err1, err2)
}

// errOtherCluster is the error of an attempt that such a server has rejected.
var errOtherCluster = errors.New("the server belongs to another cluster, or has missed a recovery of this one")

// misdirectedError returns the error for a request that a server has rejected with
// status 421. It is a dial error, so that the request is sent to the next server,
// unless the request's body has been used up.
func misdirectedError(req *http.Request, resp *http.Response) error {
	err := errOtherCluster
	if reason := resp.Header.Get(headerRejected); reason != "" {
		err = errors.New(reason)
	}
	if isStream(req) {
		return err
	}
	return dialError(err)
}

// OnlyOwnCluster returns a handler that passes on the requests of agents that this
// server may serve, and refuses those of other clusters.
func OnlyOwnCluster(status func() *server.Status, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		st := status()
		if want, err := clusterOf(r.Header); err != nil || !want.Accepts(st.Identity) {
			setCluster(w.Header(), st.Identity)
			w.Header().Set(headerCluster, strconv.FormatUint(uint64(st.Cluster), 16)) // also if it is 0
			http.Error(w, errOtherCluster.Error(), http.StatusMisdirectedRequest)
			return
		}
		h.ServeHTTP(w, r)
	})
}
