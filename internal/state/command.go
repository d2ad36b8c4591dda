package state

import (
	"errors"
	"fmt"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/lib/wire"
	"praetor/kv"
)

// CommandKind identifies which part of the state a command changes.
type CommandKind byte

const (
	kindKV        CommandKind = 1
	KindCatalog   CommandKind = 2
	kindAutopilot CommandKind = 3
	kindRestore   CommandKind = 4
	KindTxn       CommandKind = 5
	kindBackup    CommandKind = 6
	kindACL       CommandKind = 7
	kindStamped   CommandKind = 8 // an envelope around another command; see stamp.go
	kindHistory   CommandKind = 9
	kindSecurity  CommandKind = 10
	// KindAdmin is never written to the log. The leader executes it immediately.
	KindAdmin CommandKind = 128
)

// CommandName classifies a command for metrics as "kvs", "catalog", "txn", "acl" or
// "operator". It returns "other" if cmd is not a valid command.
func CommandName(cmd []byte) string {
	switch kind, _, _ := SplitCommand(cmd, NewestLevel); kind { // 0 if cmd is invalid
	case kindKV:
		return "kvs"
	case KindCatalog:
		return "catalog"
	case KindTxn:
		return "txn"
	case kindACL:
		return "acl"
	case kindAutopilot, kindRestore, kindBackup, kindHistory, kindSecurity, KindAdmin:
		return "operator"
	}
	return "other"
}

// CommandHeaderSize is the length of the header before a command's payload:
//
//	 0         1         2
//	+---------+---------+--------- ... ---+
//	| level   | kind    | payload         |
//	+---------+---------+--------- ... ---+
//
// A server stops when it encounters a level above its own, because skipping the command
// would make the replicas diverge.
const CommandHeaderSize = 2

// MaxCommandSize is the size limit for a command in the log, in bytes. It accommodates
// the largest value with its key, and the largest registration.
const MaxCommandSize = 2 << 20

// KVCommand encodes a change to keys, locks or sessions.
func KVCommand(c kv.Command) []byte {
	cmd := kv.AppendCommand(NewCommandHeader(kindKV, len(c.Key)+len(c.Value)+32, c.Op), c)
	if c.Create != nil && c.Create.Node == "" {
		raiseLevel(cmd, NodelessLevel)
	}
	return cmd
}

// CatalogCommand encodes a change to the catalog.
func CatalogCommand(c catalog.Command) []byte {
	cmd := catalog.AppendCommand(NewCommandHeader(KindCatalog, 256, c.Op), c)
	if q := c.Query; q != nil && q.Template.Type == "" && q.Template.RemoveEmptyTags {
		raiseLevel(cmd, FirstLevel+1) // the first release rejects RemoveEmptyTags without a template
	}
	return cmd
}

// RegisterCommand encodes a registration.
func RegisterCommand(r catalog.Registration) []byte {
	return CatalogCommand(catalog.Command{Op: catalog.OpRegister, Registration: r})
}

// DeregisterCommand encodes a deregistration.
func DeregisterCommand(d catalog.Deregistration) []byte {
	return CatalogCommand(catalog.Command{Op: catalog.OpDeregister, Deregistration: d})
}

// NewCommandHeader returns the header of a command, with spare capacity for a payload
// of about size bytes. features lists anything in the command that may require a higher
// level than its kind does, such as the operation.
func NewCommandHeader(k CommandKind, size int, features ...any) []byte {
	level := max(featureLevel(k), featureLevel(features...))
	return append(make([]byte, 0, CommandHeaderSize+size), byte(level), byte(k))
}

// errNewerCommand means that the log contains a command from a newer release. It is
// fatal.
var errNewerCommand = errors.New("command was written by a newer version of Praetor; upgrade this server")

// IsNewerVersionError reports whether decoding a command failed because a newer server
// wrote it. Newer replicas apply such a command, so this one must stop rather than
// reject it.
func IsNewerVersionError(err error) bool {
	return errors.Is(err, errNewerCommand) || errors.Is(err, wire.ErrNewer)
}

// CheckCommand returns an error if this server cannot decode a command. The leader
// calls it before appending the command to the log, because an undecodable entry would
// stop every server. It does not check whether the stores will accept the command.
func CheckCommand(kind CommandKind, payload []byte) (err error) {
	switch kind {
	case kindKV:
		_, err = kv.DecodeCommand(payload)
	case KindCatalog:
		_, err = catalog.DecodeCommand(payload)
	case kindAutopilot:
		_, err = decodeAutopilot(payload)
	case kindRestore, kindBackup:
		_, err = decodeRestore(kind, payload)
	case KindTxn:
		_, err = DecodeTxn(payload)
	case kindACL:
		_, err = acl.DecodeCommand(payload)
	case kindHistory:
		_, err = decodeHistory(payload)
	default:
		err = fmt.Errorf("command kind %d: %w", kind, errNewerCommand)
	}
	return err
}

// SplitCommand splits a command into its kind and payload, looking through its envelope
// if it has one. It returns an error if a server at the given level cannot understand
// the command.
func SplitCommand(b []byte, level Level) (CommandKind, []byte, error) {
	if len(b) < CommandHeaderSize {
		return 0, nil, fmt.Errorf("command of %d bytes has no header", len(b))
	}
	if l := commandLevel(b); l < FirstLevel || l > level {
		return 0, nil, fmt.Errorf("level %d: %w", l, errNewerCommand)
	}
	if IsStamped(b) {
		inner, _, _, err := openEnvelope(b)
		if err != nil {
			return 0, nil, err
		}
		return SplitCommand(inner, level)
	}
	return CommandKind(b[1]), b[CommandHeaderSize:], nil
}
