package catalog

import (
	"fmt"
	"slices"

	"praetor/internal/lib/wire"
)

// Op identifies the operation that a Command performs.
type Op uint8

const (
	OpRegister          Op = iota // apply Registration
	OpDeregister                  // apply Deregistration
	OpReap                        // discard tombstones up to index UpTo
	OpUpdateCoordinates           // update the network Coordinates of registered nodes
	OpCreateQuery                 // store Query as a new query
	OpUpdateQuery                 // replace the stored query that has Query's ID
	OpDeleteQuery                 // remove the query with the ID QueryID
)

// Command is a single change to the catalog, as recorded in the replicated log. Only
// the fields for its Op are used.
type Command struct {
	Op             Op
	Registration   Registration
	Deregistration Deregistration
	UpTo           uint64
	Coordinates    []Coordinate
	Query          *Query
	QueryID        string
}

// The first byte of an encoded command is its version. A server rejects unknown
// versions, because guessing could make the replicas diverge. A registration uses
// version 2 only if it contains data that version 1 cannot express.
const (
	commandVersion          = 1
	checkDefinitionsVersion = 2 // registration with check definitions
)

// AppendCommand appends the encoded form of c.
func AppendCommand(dst []byte, c Command) []byte {
	version := byte(commandVersion)
	if c.Op == OpRegister && c.Registration.hasCheckDefinitions() {
		version = checkDefinitionsVersion
	}
	dst = append(dst, version, byte(c.Op))
	switch c.Op {
	case OpRegister:
		dst = appendRegistration(dst, &c.Registration)
	case OpDeregister:
		dst = appendFields(dst, c.Deregistration.Node, c.Deregistration.ServiceID, c.Deregistration.CheckID)
	case OpReap:
		dst = wire.AppendUvarint(dst, c.UpTo)
	case OpUpdateCoordinates:
		dst = wire.AppendUvarint(dst, uint64(len(c.Coordinates)))
		for i := range c.Coordinates {
			dst = appendCoordinate(dst, &c.Coordinates[i])
		}
	case OpCreateQuery, OpUpdateQuery:
		dst = appendQuery(dst, c.Query)
	case OpDeleteQuery:
		dst = wire.AppendString(dst, c.QueryID)
	}
	return dst
}

// DecodeCommand is the inverse of AppendCommand, except that an empty map or slice may
// decode as nil. It checks only size limits; Apply checks everything else.
func DecodeCommand(b []byte) (Command, error) {
	r := wire.NewReader(b)
	version := r.Byte()
	c := Command{Op: Op(r.Byte())}
	if version != commandVersion && (version != checkDefinitionsVersion || c.Op != OpRegister) {
		r.Fail(fmt.Errorf("%w: version %d of operation %d", wire.ErrNewer, version, c.Op))
	}
	switch c.Op {
	case OpRegister:
		c.Registration = decodeRegistration(r, version)
	case OpDeregister:
		c.Deregistration = Deregistration{
			Node: r.String(MaxName), ServiceID: r.String(MaxName), CheckID: r.String(MaxName),
		}
	case OpReap:
		c.UpTo = r.Uvarint()
	case OpUpdateCoordinates:
		for range readCount(r, MaxCoordinates) {
			c.Coordinates = append(c.Coordinates, decodeCoordinate(r))
		}
	case OpCreateQuery, OpUpdateQuery:
		c.Query = new(decodeQuery(r))
	case OpDeleteQuery:
		c.QueryID = r.String(MaxName)
	default:
		r.Fail(fmt.Errorf("%w: unknown operation %d", wire.ErrNewer, c.Op))
	}
	if err := r.Close(); err != nil {
		return Command{}, fmt.Errorf("catalog: decode command: %w", err)
	}
	return c, nil
}

func appendRegistration(dst []byte, r *Registration) []byte {
	dst = appendNode(dst, &r.Node)
	dst = wire.AppendBool(dst, r.SkipNodeUpdate)
	dst = wire.AppendBool(dst, r.Service != nil)
	if r.Service != nil {
		dst = appendService(dst, r.Service)
	}
	dst = wire.AppendUvarint(dst, uint64(len(r.Checks)))
	for i := range r.Checks {
		dst = appendCheck(dst, &r.Checks[i])
	}
	for i := range r.Checks {
		if r.hasCheckDefinitions() {
			dst = wire.AppendString(dst, r.Checks[i].Definition)
		}
	}
	return dst
}

// hasCheckDefinitions reports whether any check has a definition.
func (r *Registration) hasCheckDefinitions() bool {
	return slices.ContainsFunc(r.Checks, func(c Check) bool { return c.Definition != "" })
}

func decodeRegistration(r *wire.Reader, version byte) Registration {
	reg := Registration{Node: decodeNode(r), SkipNodeUpdate: r.Bool()}
	if r.Bool() {
		reg.Service = new(decodeService(r))
	}
	for range readCount(r, MaxChecks) {
		reg.Checks = append(reg.Checks, decodeCheck(r))
	}
	for i := range reg.Checks {
		if version == checkDefinitionsVersion {
			reg.Checks[i].Definition = r.String(MaxText)
		}
	}
	return reg
}
