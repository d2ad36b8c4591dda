// Package catalog implements the registry of nodes, services and checks: a
// deterministic state machine that applies commands from the replicated log to a small
// versioned database. It is a public package that other programs may import.
//
//	s := catalog.New()
//	txn := s.Txn()
//	err := txn.Apply(7, catalog.Command{Op: catalog.OpRegister, Registration: catalog.Registration{
//		Node:    catalog.Node{Node: "n1", Address: "10.0.0.1"},
//		Service: &catalog.Service{Service: "web", Port: 80},
//	}})
//	next := txn.Commit() // make next visible to readers, then:
//	txn.Notify()
//	instances, index := next.Instances("web", nil) // one on n1, as of index 7
//
// A State is immutable, so readers need no locks and are unaffected by later commands.
// Applying a command uses no clock and no randomness, so all servers that apply the
// same commands at the same indexes reach the same State. Use Hash to compare states.
//
// # Tables, views and marks
//
// Tables hold the registered data. Views are secondary indexes that hold the
// precomputed result of each kind of read. Every write updates the views, because reads
// far outnumber writes. Both are stored in radix trees, whose keys are the names listed
// below, joined by zero bytes.
//
//	tables  nodes             node                        -> Node
//	        services          node, service ID            -> Service
//	        checks            node, check ID              -> Check
//	        coordinates       node                        -> Coordinate
//	        queries           query ID                    -> Query
//	views   ids               node ID                     -> node
//	        addresses         address, node               -> node
//	        reverseServices   address, node, service ID   -> service
//	        reverseNodes      LAN or WAN address, node    -> node
//	        nodeMeta          metadata key, value, node   -> node
//	        instances         service, node, service ID   -> Instance, as health reads return it;
//	                                                         one tree for each worst status
//	        traits            tag or "has IPv6", service, node, service ID
//	        counts            kind, or service            -> number of instances (with checks)
//	        tags              service, tag                -> number of instances
//	        statuses          status, node, check ID      -> Check
//	        checksByService   node, service ID, check ID  -> Check; service ID "" for node checks
//	        names             query name                  -> query ID
//	        templates         name of a query template    -> the query, compiled
//	        queriesBySession  session, query ID           -> query ID
//	marks   live              topic, name                 -> index
//	        tombs             topic, name                 -> index
//
// The trees know how many keys lie under any prefix. [State.Select] uses these sizes to
// pick the view with the fewest candidates for a [Filter], and [State.Sample] to find
// the instance at a random position, so neither visits the rest of a large service.
//
// Every read is identified by a topic, such as "the instances of a service", and a
// name, such as "web". The read's mark is the index at which its result last changed,
// and a blocking query waits only on that mark. A command updates the marks of the
// reads whose results it changed. An unrelated write therefore wakes no waiters, and a
// registration that changes nothing updates no marks.
//
//	a change to           updates the marks of
//	a node                all nodes, that node, its ID, its address, its services,
//	                      the instances of each of its services
//	a service             its node's services, its instances; all services, if its
//	                      name or one of its tags appeared or disappeared
//	a check of a node     its node's checks, its old and new status, all checks,
//	                      the instances of each of its node's services
//	a check of a service  its node's checks, its old and new status, all checks,
//	                      its service's checks, its service's instances
//	a coordinate          all coordinates, that node's coordinate
//	a query               all queries, that query
//
// When a result becomes empty, its mark moves from live to tombs and becomes a
// tombstone, so the index of an empty result is the index at which it became empty.
// OpReap discards old tombstones. The floor is the newest tombstone ever discarded, and
// serves as the index of any result that has no mark. As a result, no index ever
// decreases, and removed services and nodes do not use memory forever.
//
// # Names
//
// Node names are unique. Lookups of nodes and services by name are case-insensitive,
// and a node keeps the spelling of its first registration. A node may have an ID, which
// identifies the machine:
//
//   - As in Consul, a name is reserved for its node while the node is alive,
//     that is, while it has a serfHealth check that is not critical. During
//     that time, a registration with a different ID is rejected (ErrConflict).
//     Afterward, such a registration takes over the name.
//   - A known ID with a new name means that the machine was renamed. As in
//     Consul, the old node is removed along with its services and checks.
//     However, if the old node is alive at another address, the new one is a
//     clone of the machine. It is rejected, because the two would otherwise
//     keep replacing each other.
//   - A registration without an ID, such as that of an external node, keeps
//     the stored ID. (Consul would clear the ID.)
//
// # Prepared queries
//
// A [Query] is a service lookup stored under an ID and a name. [State.Resolve]
// finds a query by ID, then by name, and finally by choosing the template whose
// name is the longest prefix of the requested name. It expands the query if it
// is a template.
//
// [State.Execute] runs the query against the instances in this datacenter, and
// fails over to other datacenters ([RemoteDatacenters]) if none match. A query that is
// bound to a session is deleted when the session ends (EndSession).
//
// # Formats
//
// Integers are varints. Strings are prefixed with their length, and lists and maps with
// their number of elements. Maps are sorted by key. A command is encoded as follows:
//
//	+---------+----+-----------------------------------------------+
//	| version | op | body                                          |
//	+---------+----+-----------------------------------------------+
//	  1 byte   1
//	register    node | skip | has service | [service] | checks | definitions of the
//	            checks, if the version is 2
//	deregister  node name | service ID | check ID
//	reap        index
//	locate      count | coordinate ...
//	create, update query   query
//	delete query           query ID
//
//	node        ID | name | address | datacenter | tagged addresses | meta
//	service     kind | ID | name | address | tags | tagged addresses | meta |
//	            port | passing weight | warning weight | tag override
//	check       node | ID | name | status | notes | output | service ID |
//	            type | interval | timeout
//	coordinate  node | position (see package coordinate)
//	query       ID | name | session | token | template type | regexp |
//	            remove empty tags | service | nearest N | datacenters | targets |
//	            only passing | ignored checks | near | tags | node meta |
//	            service meta | TTL
//
// A snapshot is a sequence of frames (see internal/lib/wire): a header, then the
// rows of the tables, and the marks. Load rebuilds the views from the tables.
//
//	header      "catalog" | version | floor | number of records of each kind
//	nodes       node | CreateIndex | ModifyIndex
//	services    node name | service | CreateIndex | ModifyIndex
//	checks      check | CreateIndex | ModifyIndex | definition (not in versions 1 to 3)
//	coordinates coordinate                 (not in version 1)
//	queries     query | CreateIndex | ModifyIndex   (not in versions 1 and 2)
//	live marks  topic and name | index
//	tombs       topic and name | index
package catalog
