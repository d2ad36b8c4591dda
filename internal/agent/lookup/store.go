package lookup

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"time"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/state"
)

// A Store is the Finder of a server. It serves this server's DNS and its client agents',
// by the same rules on staleness and permissions as the HTTP API.
type Store struct {
	Datacenter string // in lower case
	Replica    interface {
		state.Replica
		View() *state.View
	}
	Guard  *access.Guard // nil if no tokens are checked
	Others OtherDatacenters

	lastTimeout sync.Map // when each datacenter last timed out during a failover, by name
}

// OtherDatacenters is a server's access to the other datacenters.
type OtherDatacenters interface {
	// Do sends a request to the HTTP API of a datacenter. The error for an unknown one is a
	// *wan.NoPathError.
	Do(datacenter string, r *http.Request) (*http.Response, error)
	// AwaitNames waits until Names is complete, which includes the local datacenter.
	AwaitNames(context.Context) error
	Names() []string
	// OthersByDistance returns the nearest datacenter first, and whether some may be missing.
	OthersByDistance() (names []string, incomplete bool)
}

// Lookup implements Finder.
func (s *Store) Lookup(ctx context.Context, r Request) (a Answer, err error) {
	switch {
	case r.Kind == Datacenters:
		err := s.Others.AwaitNames(ctx)
		return Answer{Datacenters: s.Others.Names()}, err
	case r.Datacenter != s.Datacenter:
		return s.lookupRemote(ctx, r, url.Values{})
	}
	mode := state.Stale
	if r.MaxStale == 0 {
		mode = state.Default
	}
	// This comes first, because resolving the token also reads the state.
	if mode, err = state.AdmitRead(ctx, s.Replica, mode, r.MaxStale); err != nil {
		return Answer{}, err
	}
	var age time.Duration
	if mode == state.Stale {
		_, age = s.Replica.Contact()
	}
	if r.Kind == Query {
		a, err = s.execute(ctx, r)
	} else {
		a, err = s.read(ctx, r)
	}
	if err == nil && a.isEmpty() {
		err = state.ConfirmAbsence(s.Replica)
	}
	a.Age = max(a.Age, age)
	return a, err
}

// caller resolves a token. It returns nil, which may do everything, if ACLs are disabled.
func (s *Store) caller(ctx context.Context, token access.Credential) (*acl.Caller, error) {
	if s.Guard == nil {
		return nil, nil
	}
	return s.Guard.Caller(ctx, token, nil)
}

// read returns what the token may see of a service, a node or an address.
func (s *Store) read(ctx context.Context, r Request) (a Answer, _ error) {
	caller, err := s.caller(ctx, r.Token)
	if err != nil {
		return a, err
	}
	switch cat := s.Replica.View().Catalog; {
	case r.Kind == Node && caller.May(acl.Node.Read(r.Name)):
		a.Node, _ = cat.Node(r.Name, nil)
	case r.Kind == Address:
		a.Owners, err = visibleOwners(ctx, caller, cat, r.Address)
	case r.Kind == Service && r.Limit == 0:
		all, _ := cat.Instances(r.Name, nil)
		a.Instances = access.Visible(caller, all, (*acl.Caller).MayReadInstance)
	case r.Kind == Service && caller.May(acl.Service.Read(r.Name)):
		a.Instances, a.Partial = sampleVisible(caller, r.Limit, func(n int) catalog.Sample {
			return cat.Sample(r.Name, r.Filter, n, r.Rand)
		})
	}
	return a, err
}

// sampleVisible calls draw with a growing limit until the sample has enough instances
// that the caller may read, or is complete. It returns only those instances.
func sampleVisible(
	caller *acl.Caller, limit int, draw func(limit int) catalog.Sample,
) (_ []catalog.Instance, partial bool) {
	for n := limit; ; n *= 4 {
		s := draw(n)
		switch visible := access.Visible(caller, s.Instances, (*acl.Caller).MayReadInstance); {
		case !s.Partial:
			return visible, false
		case len(visible) >= limit:
			return visible[:limit], true
		}
	}
}

func visibleOwners(
	ctx context.Context, caller *acl.Caller, cat *catalog.State, ip netip.Addr,
) (dns.AddressOwners, error) {
	h, err := dns.SnapshotSource(func() *catalog.State { return cat }, "").ByAddress(ctx, "", ip)
	if caller == nil {
		return h, err
	}
	visible := map[string]bool{}
	for i := range cat.InstancesByAddress(ip) {
		if addr, _ := netip.ParseAddr(i.Service.Address); addr.Unmap() == ip.Unmap() && caller.MayReadInstance(i) {
			visible[i.Service.Service] = true
		}
	}
	services := slices.DeleteFunc(slices.Clone(h.Services), func(name string) bool { return !visible[name] })
	return dns.AddressOwners{Nodes: access.Visible(caller, h.Nodes, (*acl.Caller).MayReadNode), Services: services}, err
}

// execute executes a prepared query, with the query's own token if it has one.
func (s *Store) execute(ctx context.Context, r Request) (a Answer, _ error) {
	q, _, resolveErr := s.Replica.View().Catalog.Resolve(r.Name, nil)
	r.Token = r.Token.ForQuery(q)
	caller, err := s.caller(ctx, r.Token)
	switch {
	case err != nil, errors.Is(resolveErr, catalog.ErrNoQuery), errors.Is(resolveErr, catalog.ErrTemplateByID):
		return a, err
	case resolveErr != nil:
		return a, resolveErr
	case !caller.May(acl.AllNodes):
		r.Client.Limit = 0 // the ACLs may remove some of the instances drawn
	}
	result := s.Replica.View().Catalog.Execute(q, r.Client, s.failoverTargets(ctx, r, &a.Age), r.Rand)
	if result.Datacenter == "" { // a remote datacenter applies its own rules
		result.Instances = access.Visible(caller, result.Instances, (*acl.Caller).MayReadInstance)
	}
	a.Query = &dns.QueryAnswer{Service: q.Service.Service, DNS: q.DNS, Execution: result}
	return a, nil
}

// lookupRemote asks another datacenter, to which a local token must not be disclosed.
func (s *Store) lookupRemote(ctx context.Context, r Request, params url.Values) (Answer, error) {
	if s.Guard != nil {
		if err := s.Replica.Barrier(ctx, state.Stale); err != nil {
			return Answer{}, err
		}
		if t := s.Replica.View().ACL.TokenBySecret(r.Token.Secret, nil); t != nil && t.Local {
			r.Token = access.Credential{}
		}
	}
	return lookupInAPI(ctx, func(req *http.Request) (*http.Response, error) {
		return s.Others.Do(r.Datacenter, req)
	}, r, params)
}
