package transport

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"

	"praetor/internal/agenttags"
	"praetor/internal/datadir"
	"praetor/internal/header"
	"praetor/internal/server"
	"praetor/internal/serverlist"
	"praetor/raft"
)

// clusterFile is the on-disk form of a serverlist.ClusterIdentity. The ID is hexadecimal so
// that operators can compare it with gossip tags and server logs, which use the same
// format.
type clusterFile struct {
	Cluster string
	Epoch   raft.Epoch `json:",omitempty"`
	Servers []serverlist.KnownServer
}

// readClusterFile reads which cluster this agent belongs to. If the file does not
// exist, the agent does not belong to a cluster yet.
func readClusterFile(d *datadir.Dir) (serverlist.ClusterIdentity, error) {
	var file clusterFile
	var cluster uint64
	_, err := d.Load(datadir.Cluster, func(b []byte) (err error) {
		if err = json.Unmarshal(b, &file); err == nil {
			cluster, err = strconv.ParseUint(file.Cluster, 16, 64)
		}
		return err
	})
	id := agenttags.Identity{Cluster: raft.ClusterID(cluster), Epoch: file.Epoch}
	return serverlist.ClusterIdentity{Identity: id, Servers: file.Servers}, err
}

func writeClusterFile(d *datadir.Dir, identity serverlist.ClusterIdentity) error {
	b, err := json.Marshal(clusterFile{
		strconv.FormatUint(uint64(identity.Cluster), 16), identity.Epoch, identity.Servers,
	})
	if err != nil {
		return err
	}
	return d.Write(datadir.Cluster, b)
}

// PersistCluster makes the agent store its cluster identity in d, and loads the identity
// that is already there.
func (s *Servers) PersistCluster(d *datadir.Dir) (err error) {
	s.data, s.list.File = d, d.Path(datadir.Cluster)
	s.list.OwnCluster, err = readClusterFile(d)
	return err
}

// setCluster sets the headers for the nonzero fields of id.
func setCluster(h http.Header, id agenttags.Identity) {
	if id.Cluster != 0 {
		h[header.Cluster] = []string{strconv.FormatUint(uint64(id.Cluster), 16)}
	}
	if id.Epoch != 0 {
		h[header.Epoch] = []string{strconv.FormatUint(uint64(id.Epoch), 16)}
	}
}

// clusterOf is the inverse of setCluster.
func clusterOf(h http.Header) (agenttags.Identity, error) {
	cluster, err1 := strconv.ParseUint(cmp.Or(h.Get(header.Cluster), "0"), 16, 64)
	epoch, err2 := strconv.ParseUint(cmp.Or(h.Get(header.Epoch), "0"), 16, 64)
	return agenttags.Identity{Cluster: raft.ClusterID(cluster), Epoch: raft.Epoch(epoch)}, cmp.Or(err1, err2)
}

// errOtherCluster means that a server with a different identity rejected an attempt.
var errOtherCluster = errors.New("the server belongs to another cluster, or has missed a recovery of this one")

// misdirectedError returns the error for a request that a server rejected with status
// 421. Unless the request body has been consumed, it is a dial error, so that the
// request is retried on the next server.
func misdirectedError(req *http.Request, resp *http.Response) error {
	err := errOtherCluster
	if reason := resp.Header.Get(header.Rejected); reason != "" {
		err = errors.New(reason)
	}
	if isStream(req) {
		return err
	}
	return dialError(err)
}

// RequireOwnCluster wraps h to reject requests from agents that belong to another
// cluster.
func RequireOwnCluster(status func() *server.Status, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		st := status()
		if want, err := clusterOf(r.Header); err != nil || !want.Accepts(st.Identity) {
			setCluster(w.Header(), st.Identity)
			w.Header().Set(header.Cluster, strconv.FormatUint(uint64(st.Cluster), 16)) // even if it is 0
			http.Error(w, errOtherCluster.Error(), http.StatusMisdirectedRequest)
			return
		}
		h.ServeHTTP(w, r)
	})
}
