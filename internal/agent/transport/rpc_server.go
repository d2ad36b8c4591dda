package transport

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/header"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/wire"
	"praetor/internal/state"
	"praetor/swim/coordinate"
)

// Paths of the agents' internal requests, which only the server port serves.
const (
	pathWrite       = "/internal/write"       // POST a command; returns a state.Result
	pathCoordinate  = "/internal/locate"      // POST a node's name and coordinate; returns true
	pathNodeEntries = "/internal/registered/" // GET a node's localcatalog.View
	pathNode        = "/internal/node/"       // GET a node, for DNS
	pathService     = "/internal/service/"    // GET a service's instances, for DNS; see serviceHandler
	pathQuery       = "/internal/query"       // GET the result of a prepared query, for DNS
	pathAddress     = "/internal/address/"    // GET the nodes at an address, for DNS
)

// Handler returns the handler for forwarded requests. It passes user requests to
// apiHandler, and serves the agents' internal requests from cluster.
func Handler(apiHandler http.Handler, cluster Cluster, datacenter string, random entropy.Source) http.Handler {
	routes := http.NewServeMux()
	routes.HandleFunc("POST "+pathWrite, func(w http.ResponseWriter, r *http.Request) {
		cmd, err := io.ReadAll(http.MaxBytesReader(w, r.Body, state.MaxCommandSize))
		var res state.Result
		if err == nil {
			res, err = cluster.Write(r.Context(), cmd)
		}
		writeJSON(w, res, err)
	})
	routes.HandleFunc("POST "+pathCoordinate, coordinateHandler(cluster))
	get := func(path string, f func(ctx context.Context, arg string) (any, error)) {
		routes.HandleFunc("GET "+path+"{arg...}", func(w http.ResponseWriter, r *http.Request) {
			v, err := f(r.Context(), r.PathValue("arg"))
			writeJSON(w, v, err)
		})
	}
	get(pathNodeEntries, func(ctx context.Context, arg string) (any, error) { return cluster.NodeEntries(ctx, arg) })
	get(pathNode, func(ctx context.Context, arg string) (any, error) { return cluster.Node(ctx, datacenter, arg) })
	routes.HandleFunc("GET "+pathService+"{arg...}", serviceHandler(cluster, datacenter, random))
	routes.HandleFunc("GET "+pathQuery, func(w http.ResponseWriter, r *http.Request) {
		v := r.URL.Query()
		client, _ := netip.ParseAddr(v.Get("client")) // the zero Addr means that the address is unknown
		limit, _ := strconv.Atoi(v.Get("limit"))      // older agents send none, which means all
		asker := catalog.Asker{Node: v.Get("agent"), Addr: client, Limit: limit, IPv6: v.Has("ipv6")}
		result, err := cluster.Query(r.Context(), random.NewRand(), datacenter, v.Get("name"), asker)
		writeJSON(w, result, err)
	})
	get(pathAddress, func(ctx context.Context, arg string) (any, error) {
		ip, err := netip.ParseAddr(arg)
		if err != nil {
			return nil, err
		}
		return cluster.ByAddress(ctx, datacenter, ip)
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Bypass the ServeMux for these paths. It redirects paths that are not clean,
		// but "a//b" is a valid key.
		if strings.HasPrefix(r.URL.Path, "/v1/") {
			apiHandler.ServeHTTP(w, r)
			return
		}
		if r.Header[header.FromDatacenter] != nil { // other datacenters use only the HTTP API
			http.NotFound(w, r)
			return
		}
		if age, err := time.ParseDuration(r.Header.Get(header.MaxStale)); err == nil {
			var oldest time.Duration // a query that fails over reads from several servers
			report := func(age time.Duration) {
				oldest = max(oldest, age)
				w.Header().Set(header.Staleness, oldest.String())
			}
			r = r.WithContext(state.OnStaleness(state.WithMaxStale(r.Context(), age), report))
		}
		routes.ServeHTTP(w, r)
	})
}

// writeJSON writes the response to an internal request.
func writeJSON(w http.ResponseWriter, v any, err error) {
	if err != nil {
		writeError(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(v)
}

func writeError(w http.ResponseWriter, err error) {
	status := http.StatusInternalServerError
	var tooLarge *http.MaxBytesError
	if errors.As(err, &tooLarge) {
		status = http.StatusRequestEntityTooLarge
	} else if acl.IsForbidden(err) {
		status = http.StatusForbidden
	}
	http.Error(w, err.Error(), status)
}

// maxNodeName is the maximum length in bytes of the node name in a pathCoordinate
// request.
const maxNodeName = 512

// coordinateHandler returns the handler for requests from Servers.UpdateCoordinate.
func coordinateHandler(cluster Cluster) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		// The extra 8 bytes leave room for the length of the name.
		b, err := io.ReadAll(http.MaxBytesReader(w, req.Body, maxNodeName+coordinate.Size+8))
		if err == nil {
			r := wire.NewReader(b)
			node, coord := r.String(maxNodeName), coordinate.Decode(r)
			if err = r.Close(); err == nil {
				err = cluster.UpdateCoordinate(req.Context(), node, coord)
			} else {
				err = fmt.Errorf("decode coordinate: %w", err)
			}
		}
		writeJSON(w, err == nil, err)
	}
}
