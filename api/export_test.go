package api

// MethodNames returns the names of the route's methods.
func (r Route) MethodNames() []string {
	return mapSlice(r.Methods, func(m Method) string { return m.Name })
}

// RouteOf returns the route of a path.
func (a *API) RouteOf(path string) (Route, bool) {
	found, _ := a.router.find(path)
	for _, r := range a.Routes() {
		if found != nil && r.Path == found.path {
			return r, true
		}
	}
	return Route{}, false
}
