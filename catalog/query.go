package catalog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"time"

	"praetor/internal/lib/radix"
)

// Query is a prepared query: a stored service lookup that can be executed by ID or by
// name. Its JSON field names match Consul's. A Query stored in a State is never
// modified.
type Query struct {
	ID          string // a UUID
	Name        string // optional; unique, ignoring case
	Session     string // if set, the query is deleted when this session ends
	Token       string // ACL token used to execute the query
	Template    QueryTemplate
	Service     ServiceQuery
	DNS         QueryDNS
	CreateIndex uint64
	ModifyIndex uint64
}

// NamePrefixMatch is the only template type.
const NamePrefixMatch = "name_prefix_match"

// QueryTemplate makes a query match every name that begins with the query's own name.
// An empty name matches everything. The query's strings may then contain the variables
// ${name.full}, ${name.prefix}, ${name.suffix}, ${match(N)} and ${agent.segment}.
type QueryTemplate struct {
	Type            string // "" or NamePrefixMatch
	Regexp          string // RE2; matched against the requested name to capture groups
	RemoveEmptyTags bool   // remove tags that are empty after expansion
}

// ServiceQuery describes which instances a query selects.
type ServiceQuery struct {
	Service        string
	Failover       QueryFailover
	OnlyPassing    bool // also exclude instances with a warning
	IgnoreCheckIDs []string
	Near           string   // a node, NearAgent or NearIP; "" means random order
	Tags           []string // required tags; "!tag" excludes instances with that tag
	NodeMeta       map[string]string
	ServiceMeta    map[string]string
}

// QueryFailover specifies which datacenters to query when the local one has no matching
// instance: either the NearestN others followed by Datacenters, or each of Targets in
// order.
type QueryFailover struct {
	NearestN    int
	Datacenters []string
	Targets     []QueryTarget
}

// QueryTarget is one failover target.
type QueryTarget struct {
	Peer       string // cluster peer; unsupported, so the target is skipped
	Datacenter string
}

// QueryDNS controls how a query's results are served over DNS.
type QueryDNS struct {
	TTL string // such as "10s"; "" uses the agent's configuration
}

// Lifetime returns how long a DNS response may be cached. ok is false if the query does
// not specify a TTL.
func (d QueryDNS) Lifetime() (ttl time.Duration, ok bool) {
	ttl, err := time.ParseDuration(d.TTL)
	return ttl, err == nil
}

// ErrNoQuery is returned for a query that does not exist. The text matches Consul's.
var ErrNoQuery = errors.New("Query not found")

// ErrTemplateByID is returned when a template is executed by its ID, which provides no
// name to expand it with.
var ErrTemplateByID = errors.New("a query template can only be executed by a name that it matches, not by its ID")

// MaxRegexp limits the regular expression of a template, in bytes.
const MaxRegexp = 1024

// Queries returns all prepared queries, sorted by ID.
func (s *State) Queries(w *radix.Waiter) ([]*Query, uint64) {
	index := s.marks.index(topicQueries, "", w)
	return values(s.queries, ""), index
}

// Query returns the prepared query with the given ID, or nil if there is none. The ID
// is case-insensitive.
func (s *State) Query(id string, w *radix.Waiter) (*Query, uint64) {
	index := s.marks.index(topicQuery, foldName(id), w)
	q, _ := s.queries.Get(foldName(id), nil)
	return q, index
}

// HasBoundQueries reports whether any prepared query is bound to a session.
func (s *State) HasBoundQueries() bool { return s.queriesBySession.Len() > 0 }

// Resolve returns the query identified by nameOrID, ready to execute. It looks for a
// query with that ID, then for one with that name, and finally for the template with
// the longest matching prefix, which it expands. The error is ErrNoQuery,
// ErrTemplateByID or an error from expanding the template. Because queries rarely
// change, w fires when any query changes.
func (s *State) Resolve(nameOrID string, w *radix.Waiter) (*Query, uint64, error) {
	index := s.marks.index(topicQueries, "", w)
	if len(nameOrID) > MaxName {
		return nil, index, ErrNoQuery // limits the size of an expanded template
	}
	if q, ok := s.queries.Get(foldName(nameOrID), nil); ok {
		if q.Template.Type != "" {
			return nil, index, fmt.Errorf("resolve query %q: %w", nameOrID, ErrTemplateByID)
		}
		return q, index, nil
	}
	if id, ok := s.names.Get(foldName(nameOrID), nil); ok {
		if q, _ := s.queries.Get(id, nil); q.Template.Type == "" {
			return q, index, nil
		}
	}
	_, t, ok := s.templates.LongestPrefix(foldName(nameOrID))
	if !ok {
		return nil, index, ErrNoQuery
	}
	q, err := t.instantiate(nameOrID)
	return q, index, err
}

var errNilQuery = fmt.Errorf("%w: no query specified", ErrInvalid)

// createQuery stores a new query.
func (t *Txn) createQuery(q *Query) error {
	if err := t.checkQuery(q); err != nil {
		return err
	}
	if t.queries.Has(foldName(q.ID)) {
		return fmt.Errorf("register query %q: %w: a query with this ID already exists", q.ID, ErrConflict)
	}
	if holder, taken := t.names.Get(foldName(q.ID)); taken {
		return fmt.Errorf("register query %q: %w: the ID is the name of the query with ID %s",
			q.ID, ErrConflict, holder)
	}
	next := *q
	next.CreateIndex, next.ModifyIndex = t.index, t.index
	t.putQuery(&next)
	return nil
}

func (t *Txn) updateQuery(q *Query) error {
	if q == nil {
		return errNilQuery
	}
	old, exists := t.queries.Get(foldName(q.ID))
	if !exists {
		return ErrNoQuery
	}
	if err := t.checkQuery(q); err != nil {
		return err
	}
	next := *q
	next.ID, next.CreateIndex, next.ModifyIndex = old.ID, old.CreateIndex, t.index
	if sameQuery(old, &next) {
		return nil
	}
	t.removeQuery(old)
	t.putQuery(&next)
	return nil
}

func (t *Txn) deleteQuery(id string) error {
	q, exists := t.queries.Get(foldName(id))
	if !exists {
		return ErrNoQuery
	}
	t.removeQuery(q)
	return nil
}

// EndSession removes the queries bound to a session that has ended. index is that of
// the log entry that ended the session.
func (t *Txn) EndSession(index uint64, session string) {
	t.index = index
	for _, id := range values(t.queriesBySession.Tree(), radix.KeyPrefix(session)) {
		q, _ := t.queries.Get(id)
		t.removeQuery(q)
	}
	t.finishCommand()
}

// checkQuery returns an error if q cannot be stored. It does not compile the regular
// expression: whether that succeeds may depend on the release a server was built with,
// and replicas must agree. See CompileRegexp.
func (t *Txn) checkQuery(q *Query) error {
	if q == nil {
		return errNilQuery
	}
	if err := q.Validate(); err != nil {
		return err
	}
	if t.queries.Has(foldName(q.Name)) && foldName(q.Name) != foldName(q.ID) {
		return fmt.Errorf("register query %q: %w: the name is the ID of another query", q.Name, ErrConflict)
	}
	holder, taken := t.names.Get(foldName(q.Name))
	// The names view omits the empty name, but only one template may have it.
	if p, ok := t.templates.Get(""); ok && q.Name == "" && q.Template.Type != "" {
		holder, taken = foldName(p.query.ID), true
	}
	if taken && holder != foldName(q.ID) {
		return fmt.Errorf("register query %q: %w: the name is taken by the query with ID %s",
			q.Name, ErrConflict, holder)
	}
	return nil
}

// putQuery stores q. Its ID and name must not be in use.
func (t *Txn) putQuery(q *Query) {
	id := foldName(q.ID)
	t.queries.Insert(id, q)
	if q.Name != "" {
		t.names.Insert(foldName(q.Name), id)
	}
	if q.Template.Type != "" {
		t.templates.Insert(foldName(q.Name), newTemplate(q))
	}
	if q.Session != "" {
		t.queriesBySession.Insert(radix.Key(q.Session, id), id)
	}
	t.markQuery(id)
}

func (t *Txn) removeQuery(q *Query) {
	id := foldName(q.ID)
	t.queries.Delete(id)
	if q.Name != "" {
		t.names.Delete(foldName(q.Name))
	}
	if q.Template.Type != "" {
		t.templates.Delete(foldName(q.Name))
	}
	if q.Session != "" {
		t.queriesBySession.Delete(radix.Key(q.Session, id))
	}
	t.markQuery(id)
}

func (t *Txn) markQuery(id string) {
	t.marks.mark(topicQueries, "")
	t.marks.mark(topicQuery, id)
}

func sameQuery(a, b *Query) bool { return bytes.Equal(appendQuery(nil, a), appendQuery(nil, b)) }

// Validate returns an error that wraps ErrInvalid if q is invalid regardless of the
// state.
func (q *Query) Validate() error {
	err := cmp.Or(
		validateName("ID", q.ID),
		validateOptionalName("name", q.Name),
		validateOptionalName("session", q.Session),
		validateOptionalName("token", q.Token),
		validateLength("Template.Regexp", q.Template.Regexp, MaxRegexp),
		q.Service.validate(),
	)
	_, fieldErr := q.Service.mapStrings(func(s string) (string, error) {
		return s, validateOptionalName("field of Service", s)
	})
	err = cmp.Or(err, fieldErr)
	switch ttl, isDuration := q.DNS.Lifetime(); {
	case err != nil:
	case q.DNS.TTL != "" && (len(q.DNS.TTL) > MaxName || !isDuration || ttl < 0):
		err = fmt.Errorf("%w: DNS.TTL %q is not a duration such as 10s", ErrInvalid, abbreviate(q.DNS.TTL))
	case q.Template.Type == "" && q.Template.Regexp != "":
		err = fmt.Errorf("%w: Template.Type is missing; it must be %q", ErrInvalid, NamePrefixMatch)
	case q.Template.Type == NamePrefixMatch:
		// Expand with empty variables to detect malformed or unknown references.
		_, err = q.Service.mapStrings(func(s string) (string, error) { return expand(s, variables{}.value) })
	case q.Template.Type != "":
		err = fmt.Errorf("%w: Template.Type %q is not %q", ErrInvalid, abbreviate(q.Template.Type), NamePrefixMatch)
	}
	if err != nil {
		return fmt.Errorf("register query %q: %w", abbreviate(q.Name), err)
	}
	return nil
}

func (s *ServiceQuery) validate() error {
	f := &s.Failover
	err := cmp.Or(
		validateName("Service.Service", s.Service),
		validateUint16("Failover.NearestN", f.NearestN),
		validateCount("failover datacenters", len(f.Datacenters), MaxTags),
		validateCount("failover targets", len(f.Targets), MaxTags),
		validateCount("ignored checks", len(s.IgnoreCheckIDs), MaxTags),
		validateCount("tags", len(s.Tags), MaxTags),
		validateStringMap("NodeMeta", s.NodeMeta),
		validateStringMap("ServiceMeta", s.ServiceMeta),
	)
	if err == nil && len(f.Targets) > 0 && (f.NearestN > 0 || len(f.Datacenters) > 0) {
		err = fmt.Errorf("%w: Failover.Targets cannot be combined with NearestN or Datacenters", ErrInvalid)
	}
	return err
}
