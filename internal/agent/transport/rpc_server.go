package transport

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"praetor/internal/access"
	"praetor/internal/header"
	"praetor/internal/lib/wire"
	"praetor/internal/state"
	"praetor/swim/coordinate"
)

// Paths of the requests in Cluster, which only the server port serves.
const (
	pathWrite       = "/internal/write"       // POST a command; returns a state.Result
	pathCoordinate  = "/internal/locate"      // POST a node's name and coordinate; returns true
	pathNodeEntries = "/internal/registered/" // GET a node's localcatalog.View
)

// Handler returns the handler for the server port. It passes forwarded user requests to
// api, serves the requests in Cluster, and passes the rest to lookups. It is not a ServeMux,
// which would redirect paths that are not clean, such as that of the key "a//b".
func Handler(api http.Handler, cluster Cluster, lookups http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		withToken := func() context.Context { return access.CredentialOf(r).NewContext(r.Context()) }
		switch path := r.URL.Path; {
		case strings.HasPrefix(path, "/v1/"):
			api.ServeHTTP(w, r)
		case r.Header[header.FromDatacenter] != nil: // other datacenters use only the HTTP API
			http.NotFound(w, r)
		case path == pathWrite && r.Method == http.MethodPost:
			var res state.Result
			cmd, err := io.ReadAll(http.MaxBytesReader(w, r.Body, state.MaxCommandSize))
			if err == nil {
				res, err = cluster.Write(withToken(), cmd)
			}
			access.WriteResponse(w, res, err)
		case path == pathCoordinate && r.Method == http.MethodPost:
			access.WriteResponse(w, true, updateCoordinate(withToken(), cluster, r.Body))
		case strings.HasPrefix(path, pathNodeEntries):
			view, err := cluster.NodeEntries(withToken(), path[len(pathNodeEntries):])
			access.WriteResponse(w, view, err)
		default:
			lookups.ServeHTTP(w, r)
		}
	})
}

// maxNodeName is the maximum length in bytes of the node name in a pathCoordinate
// request.
const maxNodeName = 512

// updateCoordinate serves a request from Servers.UpdateCoordinate.
func updateCoordinate(ctx context.Context, cluster Cluster, body io.ReadCloser) error {
	// The extra 8 bytes leave room for the length of the name.
	b, err := io.ReadAll(http.MaxBytesReader(nil, body, maxNodeName+coordinate.Size+8))
	if err != nil {
		return err
	}
	r := wire.NewReader(b)
	node, coord := r.String(maxNodeName), coordinate.Decode(r)
	if err := r.Close(); err != nil {
		return fmt.Errorf("decode coordinate: %w", err)
	}
	return cluster.UpdateCoordinate(ctx, node, coord)
}
