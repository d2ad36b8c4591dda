package catalog

import (
	"maps"
	"strings"
)

// setQuery creates or updates a query and reports whether the change was accepted.
func (n *referenceCatalog) setQuery(index uint64, op Op, q Query) bool {
	id := strings.ToLower(q.ID)
	old, exists := n.queries[id]
	// Create requires that the query does not exist, and update that it does.
	if exists == (op == OpCreateQuery) {
		return false
	}
	for other, o := range n.queries {
		sameName := strings.EqualFold(o.Name, q.Name) && (q.Name != "" || q.Template.Type != "" && o.Template.Type != "")
		shadows := !exists && strings.EqualFold(o.Name, id) // the new ID would shadow the other query's name
		if other != id && (strings.EqualFold(q.Name, other) || sameName || shadows) {
			return false
		}
	}
	q.CreateIndex, q.ModifyIndex = index, index
	if exists {
		q.ID, q.CreateIndex = old.ID, old.CreateIndex
	}
	if !exists || !sameQuery(&old, &q) {
		n.queries[id] = q
	}
	return true
}

func (n *referenceCatalog) endSession(session string) {
	maps.DeleteFunc(n.queries, func(_ string, q Query) bool { return q.Session == session })
}

// resolve finds a query by scanning all of them. It expands only the few service
// patterns that the random templates use.
func (n *referenceCatalog) resolve(requested string) string {
	lower := strings.ToLower(requested)
	if q, ok := n.queries[lower]; ok {
		if q.Template.Type != "" {
			return "none"
		}
		return q.ID + " " + q.Service.Service
	}
	var best *Query
	for _, q := range n.queries {
		name := strings.ToLower(q.Name)
		switch {
		case q.Template.Type == "" && name == lower && name != "":
			return q.ID + " " + q.Service.Service
		case q.Template.Type != "" && strings.HasPrefix(lower, name) && (best == nil || len(q.Name) > len(best.Name)):
			best = &q
		}
	}
	if best == nil {
		return "none"
	}
	group := ""
	if _, after, ok := strings.Cut(requested, "-"); ok && best.Template.Regexp != "" && after != "" {
		group = after[:1]
	}
	return best.ID + " " + strings.NewReplacer("${name.suffix}", requested[len(best.Name):],
		"${name.full}", requested, "${match(1)}", group).Replace(best.Service.Service)
}
