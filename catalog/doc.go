// Package catalog is the register of nodes, services and checks. It is a
// deterministic state machine: the commands of the replicated log produce
// versions of a small database.
//
//	s := catalog.New()
//	txn := s.Txn()
//	err := txn.Apply(7, catalog.Command{Op: catalog.OpRegister, Registration: catalog.Registration{
//		Node:    catalog.Node{Node: "n1", Address: "10.0.0.1"},
//		Service: &catalog.Service{Service: "web", Port: 80},
//	}})
//	next := txn.Commit() // publish it, then:
//	txn.Notify()
//	instances, index := next.Instances("web", nil) // one on n1, as of index 7
//
// A State is immutable: readers need no locks, and applying commands never
// disturbs them. Applying uses no clock and no randomness, so all servers that
// apply the same commands at the same indexes have the same State. Hash
// compares States.
//
// # Tables, views and marks
//
// The tables hold what was registered. For every question there is a view that
// contains the answer. Each write updates the views, because there are many
// reads and few writes. The rows of both are in radix trees. Their keys are the
// names in the table below, joined by zero bytes.
//
//	tables   nodes      node                     -> Node
//	         services   node, service ID         -> Service
//	         checks     node, check ID           -> Check
//	         coordinates  node                   -> Coordinate
//	         queries    query ID                 -> Query
//	views    ids        node ID                  -> node
//	         addresses  address, node            -> node
//	         hosts      address, node, ID        -> service
//	         reverse    LAN or WAN address, node -> node
//	         instances  service, node, ID        -> Instance: all that health asks for
//	         tags       service, tag             -> number of instances
//	         statuses   status, node, check ID   -> Check
//	         owned      node, service ID, check ID  -> Check; the ID is "" for the node's own
//	         names      query name               -> query ID
//	         templates  name of a query template -> the query, compiled
//	         bound      session, query ID        -> query ID
//	marks    live       topic, name              -> index
//	         tombs      topic, name              -> index
//
// Every question is a topic and a name, such as "the instances of web". Its
// mark is the index of the last change of its answer. Whoever waits for a
// change waits on this mark alone. A command marks the questions whose answers
// it has changed. So an unrelated write wakes nobody, and a registration that
// changes nothing marks nothing.
//
//	a change of           marks the questions
//	a node                all nodes, that node, its ID, its address, its services,
//	                      the instances of each of its services
//	a service             its node's services, its instances; all services, if its
//	                      name or one of its tags came or went
//	a check of a node     its node's checks, its old and new status, all checks,
//	                      the instances of each of its node's services
//	a check of a service  its node's checks, its old and new status, all checks,
//	                      its service's checks, its service's instances
//	a coordinate          all coordinates, that node's coordinate
//	a query               all queries, that query
//
// When an answer becomes empty, its mark moves from live to tombs. So the index
// of the empty answer is the one at which it became empty. OpReap forgets old
// tombs. The floor is the newest mark that was ever forgotten, and the index of
// every answer without a mark. So no index ever decreases, and services and
// nodes that no longer exist do not use memory forever.
//
// # Names
//
// Node names are unique. Case is ignored when nodes and services are looked up
// by name, and a node keeps the spelling of its first registration. A node may
// have an ID, which belongs to the machine:
//
//   - A name belongs to its node while the node is alive, that is, while it
//     has the check serfHealth and this is not critical. Until then a
//     registration with another ID is refused (ErrConflict). Afterwards it
//     takes the name over. This is as in Consul.
//   - A known ID with a new name means that the machine was renamed. The old
//     node is removed with everything on it, as in Consul. But if the old node
//     is alive at another address, the new one is a copy of the machine. It is
//     refused, because the two would replace each other forever.
//   - A registration without an ID, as for an external node, keeps the known
//     ID. (In Consul it would remove the ID.)
//
// # Prepared queries
//
// A [Query] is a question that is stored under an ID and a name.
// [State.Resolve] finds it, and fills it in if it is a template:
//
//	asked for     an ID, a name, or else the template with the longest name that
//	              the name begins with
//
// [State.Execute] answers it from the instances of this datacenter, or from
// [Elsewhere] if there are none. A query that is bound to a session is deleted
// when the session ends (EndSession).
//
// # Formats
//
// Integers are varints. Strings begin with their length, lists and maps with
// their number of elements. Maps are sorted by key. A command:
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
//	coordinate  node | the place, see package coordinate
//	query       ID | name | session | token | template type | regexp |
//	            remove empty tags | service | nearest N | datacenters | targets |
//	            only passing | ignored checks | near | tags | node meta |
//	            service meta | TTL
//
// A snapshot is a sequence of frames (see internal/lib/wire): a header, then the
// rows of the tables, and the marks. Load rebuilds the views from the tables.
//
//	header      "catalog" | version | floor | how many of each that follows
//	nodes       node | CreateIndex | ModifyIndex
//	services    node name | service | CreateIndex | ModifyIndex
//	checks      check | CreateIndex | ModifyIndex | definition (which is not in versions 1 to 3)
//	coordinates coordinate                 (not in version 1)
//	queries     query | CreateIndex | ModifyIndex   (not in versions 1 and 2)
//	live marks  topic and name | index
//	tombs       topic and name | index
package catalog
