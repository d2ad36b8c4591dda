package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	"praetor/internal/access"
	"praetor/internal/header"
	"praetor/internal/lib/panics"
	"praetor/swim/keyring"
)

// maxKeyringResponse limits another datacenter's response, in bytes.
const maxKeyringResponse = 16 << 20

// keyringMethods maps the operations that change keys to HTTP methods.
var keyringMethods = map[keyring.Op]string{keyring.Install: "POST", keyring.Use: "PUT", keyring.Remove: "DELETE"}

// keyRelay applies a keyring operation to the LAN pools of other datacenters. It calls
// their public HTTP API with the caller's token, so each datacenter enforces its own
// ACLs and older releases can participate.
type keyRelay struct {
	ctx         context.Context
	datacenters []string
	token       access.Credential
	roundTrip   func(datacenter string, r *http.Request) (*http.Response, error)
}

// newKeyRelay returns the relay for a request. If localOnly is set, the relay has no
// datacenters.
func (a *API) newKeyRelay(c *call, localOnly bool) keyRelay {
	if localOnly || a.cfg.Datacenters == nil || a.cfg.AskDatacenter == nil {
		return keyRelay{}
	}
	others := slices.DeleteFunc(slices.Sorted(slices.Values(a.cfg.Datacenters.Names())), func(dc string) bool {
		return a.checkDatacenter(dc) == nil
	})
	return keyRelay{c.r.Context(), others, access.CredentialOf(a.withoutLocalToken(c.r)), a.cfg.AskDatacenter}
}

// forEachDatacenter runs step concurrently for every datacenter and returns one result
// per datacenter.
func (k keyRelay) forEachDatacenter(
	req keyring.Request, step func(dc string, req keyring.Request) (Keyring, error),
) []Keyring {
	rings := make([]Keyring, len(k.datacenters))
	var wg sync.WaitGroup
	for i, dc := range k.datacenters {
		wg.Go(func() {
			ring, err := func() (_ Keyring, err error) {
				defer panics.Recover(nil, &err)
				return step(dc, req)
			}()
			if ring.Datacenter = dc; err != nil {
				ring.Error = strings.TrimPrefix(err.Error(), dc+" (LAN) error: ") // poolFailure adds the prefix again
			}
			rings[i] = ring
		})
	}
	wg.Wait()
	return rings
}

// list returns the keys of a datacenter's LAN pool.
func (k keyRelay) list(dc string, _ keyring.Request) (Keyring, error) {
	body, err := k.send(dc, "GET", "?local-only=true", nil, http.StatusOK)
	if err != nil {
		return Keyring{}, err
	}
	var rings []Keyring
	if json.Unmarshal(body, &rings) != nil || len(rings) != 1 {
		return Keyring{}, errors.New("unexpected response: want the key list of exactly one pool")
	}
	return rings[0], nil
}

// precheck verifies, without changing anything, that a datacenter can use or remove a
// key.
func (k keyRelay) precheck(dc string, req keyring.Request) (Keyring, error) {
	// A policy may grant write permission in only some datacenters. Test the permission
	// by sending a request without a key. The datacenter authorizes that request first
	// and only then rejects it as invalid.
	if _, err := k.send(dc, "POST", "", []byte("{}"), http.StatusBadRequest); err != nil {
		return Keyring{}, err
	}
	ring, err := k.list(dc, req)
	if err != nil {
		return ring, err
	}
	switch key := req.Key.Encode(); {
	case req.Op == keyring.Use && ring.Keys[key] < ring.NumNodes:
		for _, name := range ring.Lacking[key] {
			ring.Note(name, "the key is not installed")
		}
		err = fmt.Errorf("%d/%d nodes cannot use the key, because it is not installed",
			ring.NumNodes-ring.Keys[key], ring.NumNodes)
	case req.Op == keyring.Remove && ring.PrimaryKeys[key] > 0:
		err = fmt.Errorf("%d/%d nodes cannot remove the key, because it is the primary key",
			ring.PrimaryKeys[key], ring.NumNodes)
	}
	return ring, err
}

// change installs, uses or removes a key in a datacenter.
func (k keyRelay) change(dc string, req keyring.Request) (Keyring, error) {
	body, err := json.Marshal(keyringBody{req.Key.Encode()})
	if err == nil {
		_, err = k.send(dc, keyringMethods[req.Op], "", body, http.StatusOK)
	}
	return Keyring{}, err
}

// send makes one request and returns the body of the response. Any status other than
// wantStatus is an error.
func (k keyRelay) send(dc, method, query string, body []byte, wantStatus int) ([]byte, error) {
	r, err := http.NewRequestWithContext(k.ctx, method, "http://server"+keyringPath+query, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set(header.KeyringRelayed, "true")
	k.token.AddTo(r.Header)
	resp, err := k.roundTrip(dc, r)
	if err != nil {
		return nil, fmt.Errorf("%w; if the datacenter is permanently gone, remove its servers with 'praetor force-leave NODE.%s'",
			err, dc)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxKeyringResponse))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the response: %w", err)
	case resp.StatusCode == wantStatus:
		return b, nil
	case resp.StatusCode == http.StatusForbidden:
		return nil, fmt.Errorf("%s; use a global token that has this permission in every datacenter",
			bytes.TrimSpace(b))
	case len(bytes.TrimSpace(b)) == 0:
		return nil, fmt.Errorf("unexpected status %d", resp.StatusCode)
	}
	return nil, errors.New(string(bytes.TrimSpace(b)))
}
