package consulsnap

import (
	"cmp"

	"praetor/catalog"
)

// readQueries takes the prepared queries over.
func (r *reader) readQueries() {
	for _, record := range r.records[queryKind] {
		f := decode(record)
		s, template := f.inner("Service"), f.inner("Template")
		failover := s.inner("Failover")
		q := &catalog.Query{
			ID: f.text("ID"), Name: f.text("Name"), Session: f.text("Session"), Token: f.text("Token"),
			Template: catalog.QueryTemplate{Type: template.text("Type"), Regexp: template.text("Regexp"), RemoveEmptyTags: template.flag("RemoveEmptyTags")},
			DNS:      catalog.QueryDNS{TTL: f.inner("DNS").text("TTL")},
			Service: catalog.ServiceQuery{
				Service: s.text("Service"), OnlyPassing: s.flag("OnlyPassing"), IgnoreCheckIDs: s.texts("IgnoreCheckIDs"), Near: s.text("Near"),
				Tags: s.texts("Tags"), NodeMeta: s.pairs("NodeMeta"), ServiceMeta: s.pairs("ServiceMeta"),
				Failover: catalog.QueryFailover{NearestN: failover.int("NearestN"), Datacenters: failover.texts("Datacenters")},
			},
		}
		for _, t := range failover.list("Targets") {
			t, _ := t.(map[string]any)
			q.Service.Failover.Targets = append(q.Service.Failover.Targets, catalog.QueryTarget{Peer: fields(t).text("Peer"), Datacenter: fields(t).text("Datacenter")})
		}
		name := cmp.Or(q.Name, q.ID)
		switch {
		case s.any("Connect", "Peer", "SamenessGroup"):
			r.note(name, "prepared query left out: it asks for a service of a mesh or of another cluster")
		case q.Session != "":
			r.note(name, "prepared query left out: it ends with a session, and those end here")
		default:
			if err := r.catalog.Apply(r.index, catalog.Command{Op: catalog.OpCreateQuery, Query: q}); err != nil {
				r.note(name, "prepared query left out: %v", err)
			}
		}
	}
}
