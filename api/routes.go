package api

import "strings"

// Route is what the API does on one path. A test compares docs/reference with
// the routes.
type Route struct {
	Path    string // such as "/v1/status/leader", or a prefix that ends in "/"
	Local   bool   // the agent that is asked answers; other paths are answered by a server
	Methods []Method
}

// Method is what one HTTP method accepts on a path.
type Method struct {
	Name       string      // "GET", "PUT", "POST" or "DELETE"; HEAD goes with GET
	Parameters []Parameter // besides those that are accepted everywhere
}

// Parameter is a parameter of a query string.
type Parameter struct{ Name, Form string }

// paramTypeNames names each form in one or two words. expected says what each form
// accepts.
var paramTypeNames = map[paramType]string{
	text: "text", flag: "flag", boolean: "truth", number: "number", duration: "duration", pair: "key:value", defaultOnly: "default",
}

// Routes returns all routes, group by group.
func (a *API) Routes() []Route {
	return mapSlice(a.router.all, func(r *route) Route {
		return Route{r.path, r.local, mapSlice(r.methods, func(m method) Method {
			return Method{m.name, describeParams(m.params)}
		})}
	})
}

// Everywhere returns the parameters that every method of every path accepts.
func Everywhere() []Parameter { return describeParams(commonParams) }

// describeParams returns the parameters in a list of names.
func describeParams(names string) []Parameter {
	return mapSlice(strings.Fields(names), func(name string) Parameter {
		return Parameter{name, paramTypeNames[parameters[name]]}
	})
}

// Needs says what a token must have for a method of a route.
func (a *API) Needs(path, method string) string {
	if r := a.router.exact[path]; r != nil {
		if m, ok := r.method(method); ok {
			return m.permission.text
		}
	}
	return ""
}
