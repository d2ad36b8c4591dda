package faulttest

import (
	"reflect"
	"runtime/pprof"
	"strconv"
	"strings"

	"praetor/internal/agent"
)

// goroutinesByFunction counts the goroutines by the function that they were started with.
func goroutinesByFunction() map[string]int {
	var profile strings.Builder
	panicOnError(pprof.Lookup("goroutine").WriteTo(&profile, 1))
	counts := map[string]int{}
	var count int
	var outermost string
	for line := range strings.Lines(profile.String()) {
		switch fields := strings.Fields(line); {
		case len(fields) == 0: // the end of a stack
			counts[outermost] += count
		case fields[1] == "@":
			count = must(strconv.Atoi(fields[0]))
		case strings.HasPrefix(line, "#\t0x") && len(fields) > 2 && !strings.HasPrefix(fields[2], "sync."):
			outermost, _, _ = strings.Cut(fields[2], "+0x")
		}
	}
	return counts
}

// countedFields lists the fields that a census adds up, by type. Each is a collection or a number.
var countedFields = map[string][]string{
	"access.remoteTokens": {"inFlight", "slots"},
	"agent.driver":        {"pending"},
	"api.API":             {"waiting"},
	"cache.Cache":         {"entries", "watches"},
	"cache.entry":         {"pins"},
	"coalesce.Group":      {"latest"},
	"lookup.Cache":        {"refetches"},
	"lookup.limiter":      {"pending", "total"},
	"mux.link":            {"waiting"},
	"transport.Links":     {"byID"},
	"transport.Port":      {"conns", "pending"},
	"transport.streams":   {"greetings"},
}

// A census measures the tables inside an agent, which no metric shows. It uses reflection, so
// that the product needs no hooks. It takes no locks, so all other goroutines must be blocked.
type census struct {
	sizes   map[string]int // by "package.Type.field", and "radix.Waiter" for the waiters that are not stopped
	visited map[typedPointer]bool
}

// A typedPointer distinguishes a struct from its first field.
type typedPointer struct {
	address uintptr
	typ     reflect.Type
}

func takeCensus(a *agent.Agent) map[string]int {
	c := census{map[string]int{}, map[typedPointer]bool{}}
	c.visit(reflect.ValueOf(a))
	return c.sizes
}

func (c *census) visit(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if p := (typedPointer{v.Pointer(), v.Type()}); !v.IsNil() && !c.visited[p] {
			c.visited[p] = true
			c.visit(v.Elem())
		}
	case reflect.Interface:
		c.visit(v.Elem())
	case reflect.Map:
		for _, element := range v.Seq2() {
			c.visit(element)
		}
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() > reflect.Complex128 { // not numbers
			for i := range v.Len() {
				c.visit(v.Index(i))
			}
		}
	case reflect.Struct:
		c.visitStruct(v)
	}
}

func (c *census) visitStruct(v reflect.Value) {
	name, _, _ := strings.Cut(v.Type().String(), "[")
	path := v.Type().PkgPath()
	switch {
	case name == "atomic.Pointer": // its first field, a [0]*T, has the type of its target
		c.visit(reflect.NewAt(v.Field(0).Type().Elem().Elem(), v.FieldByName("v").UnsafePointer()))
		return
	case name == "radix.Waiter" && !v.FieldByName("stopped").Bool():
		c.sizes[name]++
	case !strings.HasPrefix(path, "praetor/"), strings.HasSuffix(path, "/memnet"), strings.HasSuffix(path, "/faulttest"):
		return // the last two lead to other agents
	}
	for _, field := range countedFields[name] {
		c.sizes[name+"."+field] += sizeOf(v.FieldByName(field))
	}
	for i := range v.NumField() {
		c.visit(v.Field(i))
	}
}

func sizeOf(v reflect.Value) int {
	switch {
	case v.Kind() == reflect.Struct: // an atomic number
		return sizeOf(v.FieldByName("v"))
	case v.CanInt():
		return int(v.Int())
	}
	return v.Len()
}
