package transport

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/access"
	"praetor/internal/header"
	"praetor/internal/lib/wire"
	"praetor/internal/localcatalog"
	"praetor/internal/state"
	"praetor/swim/coordinate"
)

// maxResponse is the maximum number of bytes read from the response to an internal
// request.
const maxResponse = 64 << 20

// fetch sends an internal request and returns the response body.
func (s *Servers) fetch(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://server"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	access.FromContext(ctx).AddTo(req.Header)
	if age, ok := state.MaxStale(ctx); ok {
		req.Header.Set(header.MaxStale, age.String())
	}
	resp, err := s.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var b []byte
	if n := resp.ContentLength; n >= 0 && n <= maxResponse {
		b, err = wire.ReadIncremental(resp.Body, nil, int(n))
	} else {
		b, err = io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	}
	if err != nil {
		return nil, fmt.Errorf("read response from %s: %w", path, err)
	}
	if resp.StatusCode != http.StatusOK {
		return nil, access.ErrorFromResponse(resp.StatusCode, string(b))
	}
	if text := resp.Header.Get(header.Staleness); text != "" {
		age, _ := time.ParseDuration(text)
		state.ReportStaleness(ctx, age)
	}
	return b, nil
}

// do is like fetch, but decodes the JSON response into result.
func (s *Servers) do(ctx context.Context, method, path string, body []byte, result any) error {
	b, err := s.fetch(ctx, method, path, body)
	if err != nil {
		return err
	}
	return json.Unmarshal(b, result)
}

// Write implements Cluster.
func (s *Servers) Write(ctx context.Context, cmd []byte) (res state.Result, err error) {
	err = s.do(ctx, http.MethodPost, pathWrite, cmd, &res)
	return res, err
}

// NodeEntries implements Cluster.
func (s *Servers) NodeEntries(ctx context.Context, node string) (v localcatalog.View, err error) {
	err = s.do(ctx, http.MethodGet, pathNodeEntries+url.PathEscape(node), nil, &v)
	return v, err
}

// Node implements dns.Source.
func (s *Servers) Node(ctx context.Context, dc, name string) (n *catalog.Node, err error) {
	err = s.lookup(ctx, dc, pathNode+url.PathEscape(name), &n)
	return n, err
}

// Service implements dns.Source.
func (s *Servers) Service(ctx context.Context, dc, name string) ([]catalog.Instance, error) {
	if err := s.checkDatacenter(dc); err != nil {
		return nil, err
	}
	b, err := s.fetch(ctx, http.MethodGet, pathService+url.PathEscape(name), nil)
	if err != nil {
		return nil, err
	}
	return decodeInstances(b)
}

// Sample implements dns.Sampler.
func (s *Servers) Sample(ctx context.Context, _ *rand.Rand, dc, name string, f catalog.Filter, limit int) (catalog.Sample, error) {
	if err := s.checkDatacenter(dc); err != nil {
		return catalog.Sample{}, err
	}
	b, err := s.fetch(ctx, http.MethodGet, pathService+url.PathEscape(name)+"?"+encodeSampleParams(f, limit), nil)
	if err != nil {
		return catalog.Sample{}, err
	}
	return decodeSample(b)
}

// ByAddress implements dns.Source.
func (s *Servers) ByAddress(ctx context.Context, dc string, ip netip.Addr) (found dns.Holders, err error) {
	err = s.lookup(ctx, dc, pathAddress+ip.String(), &found)
	return found, err
}

// Query implements dns.Source.
func (s *Servers) Query(ctx context.Context, _ *rand.Rand, dc, name string, asker catalog.Asker) (a *dns.QueryAnswer, err error) {
	v := url.Values{"name": {name}, "agent": {asker.Node}, "client": {asker.Addr.String()}, "limit": {strconv.Itoa(asker.Limit)}}
	if asker.IPv6 {
		v.Set("ipv6", "")
	}
	err = s.lookup(ctx, dc, pathQuery+"?"+v.Encode(), &a)
	return a, err
}

// Datacenters implements dns.Source.
func (s *Servers) Datacenters(context.Context) ([]string, error) {
	return []string{strings.ToLower(s.datacenter)}, nil
}

// lookup sends a GET request to a server in dc, which must be the agent's own
// datacenter.
func (s *Servers) lookup(ctx context.Context, dc, path string, result any) error {
	if err := s.checkDatacenter(dc); err != nil {
		return err
	}
	return s.do(ctx, http.MethodGet, path, nil, result)
}

// checkDatacenter returns an error unless dc is the agent's datacenter.
func (s *Servers) checkDatacenter(dc string) error {
	if !strings.EqualFold(dc, s.datacenter) {
		return dns.ErrUnknownDatacenter
	}
	return nil
}

// UpdateCoordinate implements Cluster.
func (s *Servers) UpdateCoordinate(ctx context.Context, node string, coord coordinate.Coordinate) error {
	var ok bool
	return s.do(ctx, http.MethodPost, pathCoordinate, coordinate.Append(wire.AppendString(nil, node), coord), &ok)
}
