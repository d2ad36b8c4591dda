package api

import (
	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/apitypes"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
	"praetor/swim/coordinate"
)

// coordinateRoutes returns the routes for network coordinates.
func (a *API) coordinateRoutes() []route {
	return []route{
		{path: "/v1/coordinate/datacenters", audience: users | agents, global: true,
			methods: get("", public, a.coordinateDatacenters)},
		{path: "/v1/coordinate/nodes", audience: anyone, methods: get("segment", perNodeRead, a.coordinateNodes)},
		{path: "/v1/coordinate/node/", audience: anyone, missing: noNode,
			methods: get("segment", nodeRead, a.coordinateNode)},
		{path: "/v1/coordinate/update", audience: anyone, methods: put("", nodeWrite, a.coordinateUpdate)},
	}
}

func toAPICoordinate(c *catalog.Coordinate) Coordinate {
	return Coordinate{Node: c.Node, Coord: c.Coord}
}

// coordinateDatacenters returns the servers' coordinates, grouped by datacenter.
func (a *API) coordinateDatacenters(c *call) (any, error) {
	if a.cfg.Datacenters != nil {
		if all := a.cfg.Datacenters.Coordinates(); all != nil {
			return all, nil
		}
	}
	v, err := a.viewForRead(c)
	if err != nil {
		return nil, err
	}
	cat := v.Catalog
	servers, _ := cat.Instances(catalog.ServersService, nil)
	dc := DatacenterCoordinates{Datacenter: a.cfg.Datacenter, AreaID: "wan", Coordinates: []Coordinate{}}
	for _, s := range servers {
		if c, _ := cat.Coordinate(s.Node.Node, nil); c != nil {
			dc.Coordinates = append(dc.Coordinates, toAPICoordinate(c))
		}
	}
	return []DatacenterCoordinates{dc}, nil
}

func (a *API) coordinateNodes(c *call) (any, error) {
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		list, index := v.Catalog.Coordinates(w)
		if len(list) == 0 {
			list = a.soleMemberCoordinate()
		}
		list = filterByACL(c, list, func(coord *catalog.Coordinate) bool { return c.canReadNode(coord.Node) })
		return mapSlice(inSegment(c, list), toAPICoordinate), index
	})
}

// coordinateNode returns the node's coordinate as a one-element list, or 404.
func (a *API) coordinateNode(c *call) (any, error) {
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		coord, index := v.Catalog.Coordinate(c.pathArg, w)
		if coord == nil {
			if own := a.soleMemberCoordinate(); own != nil && own[0].Node == c.pathArg {
				coord = own[0]
			}
		}
		if coord == nil || len(inSegment(c, []*catalog.Coordinate{coord})) == 0 {
			return notFound{}, index
		}
		return []Coordinate{toAPICoordinate(coord)}, index
	})
}

// soleMemberCoordinate returns this server's coordinate as a one-element list if the
// server is the only member, and nil otherwise. A sole member has no round trips to
// measure, so it never writes a coordinate to the catalog.
func (a *API) soleMemberCoordinate() []*catalog.Coordinate {
	if len(a.cfg.Agent.Members(false)) != 1 {
		return nil
	}
	self := a.cfg.Agent.Self()
	if self.Coord == nil {
		return nil
	}
	return []*catalog.Coordinate{{Node: self.Config.NodeName, Coord: *self.Coord}}
}

// inSegment returns list, or nil if the request names a network segment. Praetor has
// only the default segment. "_all" selects all segments.
func inSegment[T any](c *call, list []T) []T {
	if segment := c.params.text("segment"); segment != "" && segment != "_all" {
		return nil
	}
	return list
}

// coordinateUpdate sets the coordinate of a node that has no agent.
func (a *API) coordinateUpdate(c *call) (any, error) {
	var body struct{ Node, Datacenter string }
	var coord coordinate.Coordinate
	var vec []float64 // unlike coord.Vec, it records the number of dimensions
	fields := apitypes.Fields{"Coord": into(&coord, apitypes.Fields{"Vec": &vec}), "Segment": apitypes.Unsupported}
	if err := c.decode(into(&body, fields)); err != nil {
		return nil, err
	}
	if err := a.checkDatacenter(body.Datacenter); err != nil {
		return nil, err
	}
	if body.Node == "" {
		return nil, Invalidf("Must provide node: the field Node is missing or empty")
	}
	if err := c.caller.Require(acl.Node.Write(body.Node)); err != nil {
		return nil, err
	}
	if len(vec) != coordinate.Dimensions {
		return nil, Invalidf("Incompatible coordinate: Vec has %d dimensions, must have %d",
			len(vec), coordinate.Dimensions)
	}
	copy(coord.Vec[:], vec)
	if !coord.Valid() {
		return nil, Invalidf("Invalid coordinate: Error must be between 0 and %v, Height must not be negative, and no component may exceed 100 s",
			coordinate.ErrorMax)
	}
	_, err := a.write(c, state.CatalogCommand(catalog.Command{
		Op: catalog.OpUpdateCoordinates, Coordinates: []catalog.Coordinate{{Node: body.Node, Coord: coord}},
	}))
	return nil, err
}

// sortNear sorts list by each element's distance from the node in ?near. See
// catalog.SortNear.
func sortNear[T any](c *call, v *state.View, list []T, node func(T) string) []T {
	sorted, _ := catalog.SortNear(v.Catalog, c.params.text("near"), list, node)
	return sorted
}
