package consulsnap

import (
	"cmp"

	"praetor/catalog"
)

// readQueries imports the prepared queries.
func (r *reader) readQueries() {
	for _, record := range r.records[queryKind] {
		f := decode(record)
		s, template := f.nested("Service"), f.nested("Template")
		failover := s.nested("Failover")
		q := &catalog.Query{
			ID: f.str("ID"), Name: f.str("Name"), Session: f.str("Session"), Token: f.str("Token"),
			Template: catalog.QueryTemplate{
				Type: template.str("Type"), Regexp: template.str("Regexp"),
				RemoveEmptyTags: template.boolean("RemoveEmptyTags"),
			},
			DNS: catalog.QueryDNS{TTL: f.nested("DNS").str("TTL")},
			Service: catalog.ServiceQuery{
				Service: s.str("Service"), OnlyPassing: s.boolean("OnlyPassing"),
				IgnoreCheckIDs: s.strs("IgnoreCheckIDs"), Near: s.str("Near"),
				Tags: s.strs("Tags"), NodeMeta: s.stringMap("NodeMeta"), ServiceMeta: s.stringMap("ServiceMeta"),
				Failover: catalog.QueryFailover{
					NearestN: failover.int("NearestN"), Datacenters: failover.strs("Datacenters"),
				},
			},
		}
		for _, t := range failover.list("Targets") {
			t, _ := t.(map[string]any)
			q.Service.Failover.Targets = append(q.Service.Failover.Targets,
				catalog.QueryTarget{Peer: fields(t).str("Peer"), Datacenter: fields(t).str("Datacenter")})
		}
		name := cmp.Or(q.Name, q.ID)
		switch {
		case s.anySet("Connect", "Peer", "SamenessGroup"):
			r.note(name, "prepared query left out: it targets a service in a mesh or in another cluster")
		case q.Session != "":
			r.note(name, "prepared query left out: it is tied to a session, and sessions are not imported")
		default:
			if err := r.catalog.Apply(r.index, catalog.Command{Op: catalog.OpCreateQuery, Query: q}); err != nil {
				r.note(name, "prepared query left out: %v", err)
			}
		}
	}
}
