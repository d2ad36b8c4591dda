package transport

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/url"

	"praetor/internal/access"
	"praetor/internal/lib/wire"
	"praetor/internal/localcatalog"
	"praetor/internal/state"
	"praetor/swim/coordinate"
)

// call sends one of the agent's own requests and decodes the JSON response into result.
func (s *Servers) call(ctx context.Context, method, path string, body []byte, result any) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://server"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	access.FromContext(ctx).AddTo(req.Header)
	resp, err := s.RoundTrip(req)
	if err != nil {
		return err
	}
	if body, err = access.ReadResponse(resp, access.MaxResponse); err != nil {
		return err
	}
	return json.Unmarshal(body, result)
}

// Write implements Cluster.
func (s *Servers) Write(ctx context.Context, cmd []byte) (res state.Result, err error) {
	err = s.call(ctx, http.MethodPost, pathWrite, cmd, &res)
	return res, err
}

// NodeEntries implements Cluster.
func (s *Servers) NodeEntries(ctx context.Context, node string) (v localcatalog.View, err error) {
	err = s.call(ctx, http.MethodGet, pathNodeEntries+url.PathEscape(node), nil, &v)
	return v, err
}

// UpdateCoordinate implements Cluster.
func (s *Servers) UpdateCoordinate(ctx context.Context, node string, coord coordinate.Coordinate) error {
	return s.call(ctx, http.MethodPost, pathCoordinate,
		coordinate.Append(wire.AppendString(nil, node), coord), new(bool))
}
