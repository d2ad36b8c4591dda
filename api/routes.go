package api

import "strings"

// Route describes one path of the API. A test checks docs/reference against the routes.
type Route struct {
	Path    string // such as "/v1/status/leader", or a prefix that ends in "/"
	Local   bool   // served by the agent that receives the request, rather than by a server
	Methods []Method
}

// Method describes the parameters that one HTTP method accepts on a path.
type Method struct {
	Name       string      // "GET", "PUT", "POST" or "DELETE"; GET implies HEAD
	Parameters []Parameter // in addition to those returned by CommonParameters
}

// Parameter describes a query parameter. Form is the type of its value, such as "flag"
// or "duration".
type Parameter struct{ Name, Form string }

// Routes returns all routes, with related routes next to each other.
func (a *API) Routes() []Route {
	return mapSlice(a.router.all, func(r *route) Route {
		return Route{r.path, r.local, mapSlice(r.methods, func(m method) Method {
			return Method{m.name, describeParams(m.params)}
		})}
	})
}

// CommonParameters returns the common query parameters, which every method of every path
// accepts.
func CommonParameters() []Parameter { return describeParams(commonParams) }

// describeParams returns a Parameter for each of the space-separated names.
func describeParams(names string) []Parameter {
	return mapSlice(strings.Fields(names), func(name string) Parameter {
		return Parameter{name, paramTypes[knownParams[name]].name}
	})
}

// RequiredPermission returns a description of the ACL permission that a method of a route requires.
func (a *API) RequiredPermission(path, method string) string {
	if r := a.router.exact[path]; r != nil {
		if m, ok := r.method(method); ok {
			return m.permission.text
		}
	}
	return ""
}
