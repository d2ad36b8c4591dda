package client

import (
	"context"

	"praetor/catalog"
	"praetor/internal/apitypes"
)

// Query creates and executes prepared queries.
type Query struct{ c *Client }

// Create creates a query and returns its ID. It ignores query.ID.
func (q Query) Create(ctx context.Context, query catalog.Query) (id string, err error) {
	query.ID = ""
	var created struct{ ID string }
	_, err = q.c.send(ctx, "POST", "/v1/query", nil, query, &created)
	return created.ID, err
}

// Update replaces the stored query that has the same ID as query.
func (q Query) Update(ctx context.Context, query catalog.Query) error {
	return q.c.put(ctx, "/v1/query/"+query.ID, nil, query)
}

// Delete removes a query.
func (q Query) Delete(ctx context.Context, id string) error {
	_, err := q.c.send(ctx, "DELETE", "/v1/query/"+id, nil, nil, nil)
	return err
}

// Get returns the query with this ID, or nil if it does not exist.
func (q Query) Get(ctx context.Context, id string, o QueryOptions) (*catalog.Query, QueryMeta, error) {
	return getOne[catalog.Query](ctx, q.c, "/v1/query/"+id, o.params())
}

// List returns all queries.
func (q Query) List(ctx context.Context, o QueryOptions) ([]catalog.Query, QueryMeta, error) {
	return getWithMeta[[]catalog.Query](ctx, q.c, "/v1/query", o.params())
}

// Execute runs the query with the given ID or name and returns the result. If the query
// does not exist, the error satisfies IsNotFound.
func (q Query) Execute(
	ctx context.Context, idOrName string, o QueryOptions,
) (result apitypes.QueryExecution, meta QueryMeta, err error) {
	return getWithMeta[apitypes.QueryExecution](ctx, q.c, "/v1/query/"+idOrName+"/execute", o.params())
}

// Explain returns the query that Execute would run, with any template expanded.
func (q Query) Explain(ctx context.Context, idOrName string) (*catalog.Query, error) {
	x, err := get[apitypes.QueryExplanation](ctx, q.c, "/v1/query/"+idOrName+"/explain", nil)
	return x.Query, err
}
