package api

import (
	"praetor/api/filter"
	"praetor/catalog"
)

// The fields that ?filter= can select. As in Consul, they are the fields of the
// response's elements, except for the indexes.
var (
	nodeFields           = filter.Of[*catalog.Node]("CreateIndex", "ModifyIndex")
	serviceFields        = filter.Of[*catalog.Service]("CreateIndex", "ModifyIndex")
	checkFields          = filter.Of[*catalog.Check]("Definition", "CreateIndex", "ModifyIndex")
	catalogServiceFields = filter.Of[*CatalogService]("ServiceProxy", "ServiceConnect",
		"ServiceSocketPath", "ServiceLocality", "CreateIndex", "ModifyIndex")
	memberFields = filter.Of[Member]()
)

// Reflection would copy a map of structs for each term of a filter.
func init() {
	type address = catalog.ServiceAddress
	fields := filter.Struct(func(a address) address { return a }, filter.Schema[address]{
		"Address": filter.Text(func(a address) string { return a.Address }),
		"Port":    filter.Number(func(a address) int { return a.Port }),
	})
	serviceFields["TaggedAddresses"] = filter.Map(func(s *catalog.Service) map[string]address {
		return s.TaggedAddresses
	}, fields)
	catalogServiceFields["ServiceTaggedAddresses"] = filter.Map(
		func(s *CatalogService) map[string]address { return s.ServiceTaggedAddresses }, fields)
}

// entryFields are the fields of a ServiceEntry.
var entryFields = filter.Schema[catalog.Instance]{
	"Node":    filter.Struct(func(i catalog.Instance) *catalog.Node { return i.Node }, nodeFields),
	"Service": filter.Struct(func(i catalog.Instance) *catalog.Service { return i.Service }, serviceFields),
	"Checks":  filter.Each(func(i catalog.Instance) []*catalog.Check { return i.Checks }, checkFields),
}

// parseFilter compiles the request's ?filter into a predicate. Without a filter, the
// predicate matches every element.
func parseFilter[T any](c *call, fields filter.Schema[T]) (func(T) bool, error) {
	expr := c.params.text("filter")
	if expr == "" {
		return func(T) bool { return true }, nil
	}
	defer c.release()
	if err := c.acquire(c.lane); err != nil { // regular expressions take milliseconds to compile
		return nil, err
	}
	matches, err := filter.New(expr, fields)
	if err != nil {
		return nil, Invalidf("Invalid filter %v", err)
	}
	return func(v T) bool {
		c.yield()
		return matches(v)
	}, nil
}
