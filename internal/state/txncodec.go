package state

import (
	"fmt"

	"praetor/catalog"
	"praetor/internal/lib/wire"
	"praetor/kv"
)

// The encoding of a transaction in the log, and of its outcome as returned to the
// server that received the request. Integers are varints; strings, byte slices and the
// payload are length-prefixed.
//
//	command:    | level | KindTxn | n | operation ... |
//	operation:  | targetKey or targetRow | verb | index | payload |
//	payload:    a kv entry, or a catalog register command
//
//	outcome:    | n | error ... | n | result ... |
//	error:      | operation | text |
//	result:     | targetKey | kv entry |  or  | targetRow | catalog row |
const (
	targetKey = 1
	targetRow = 2
)

// TxnCommand encodes a transaction of at most MaxOperations operations.
func TxnCommand(ops []Operation) []byte {
	b := wire.AppendUvarint(NewCommandHeader(KindTxn, 128*len(ops)), uint64(len(ops)))
	for _, op := range ops {
		var target byte
		var payload []byte
		if op.Entry != nil {
			target, payload = targetKey, kv.AppendEntry(nil, op.Entry)
		} else {
			target = targetRow
			payload = catalog.AppendCommand(nil, catalog.Command{Op: catalog.OpRegister, Registration: *op.Row})
		}
		b = wire.AppendUvarint(append(b, target, byte(op.Verb)), op.Index)
		b = wire.AppendBytes(b, payload)
		raiseLevel(b, featureLevel(op.Verb))
	}
	return b
}

// DecodeTxn is the inverse of TxnCommand. It checks only size limits; the stores
// validate the operations.
func DecodeTxn(b []byte) ([]Operation, error) {
	r := wire.NewReader(b)
	var ops []Operation
	// An encoded operation takes at least 4 bytes.
	for range r.CountUpTo(4, MaxOperations, "operations") {
		ops = append(ops, decodeOperation(r))
	}
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("transaction: decode command: %w", err)
	}
	return ops, nil
}

func decodeOperation(r *wire.Reader) Operation {
	target, op := r.Byte(), Operation{Verb: Verb(r.Byte()), Index: r.Uvarint()}
	payload := r.Bytes(MaxCommandSize)
	switch {
	case r.Err() != nil:
	case op.Verb == 0 || op.Verb >= verbEnd:
		r.Fail(fmt.Errorf("%w: %v", wire.ErrNewer, op.Verb))
	case target == targetKey:
		p := wire.NewReader(payload)
		op.Entry = kv.DecodeEntry(p)
		if err := p.Close(); err != nil {
			r.Fail(err)
		}
	case target == targetRow:
		c, err := catalog.DecodeCommand(payload)
		if err == nil && (c.Op != catalog.OpRegister || len(c.Registration.Checks) > 1) {
			err = fmt.Errorf("%w: an operation must apply to exactly one row", wire.ErrValue)
		}
		if err != nil {
			r.Fail(err)
		}
		op.Row = &c.Registration
	default:
		r.Fail(fmt.Errorf("%w: unknown operation target %d", wire.ErrNewer, target))
	}
	return op
}

// AppendOutcome appends the encoded form of out.
func AppendOutcome(b []byte, out Outcome) []byte {
	b = wire.AppendUvarint(b, uint64(len(out.Errors)))
	for _, e := range out.Errors {
		b = wire.AppendString(wire.AppendUvarint(b, uint64(e.Op)), e.What)
	}
	b = wire.AppendUvarint(b, uint64(len(out.Results)))
	for _, res := range out.Results {
		if res.Entry != nil {
			b = kv.AppendEntry(append(b, targetKey), res.Entry)
		} else {
			b = catalog.AppendRow(append(b, targetRow), res.Row)
		}
	}
	return b
}

// DecodeOutcome reads the Outcome of a transaction from the Data of its Result.
func DecodeOutcome(b []byte) (Outcome, error) {
	var out Outcome
	r := wire.NewReader(b)
	// An encoded error takes at least 2 bytes.
	for range r.CountUpTo(2, MaxOperations, "errors") {
		e := OpError{Op: int(min(r.Uvarint(), MaxOperations)), What: r.String(MaxErrText)}
		out.Errors = append(out.Errors, e)
	}
	// An encoded result takes at least 8 bytes.
	n := r.Count(8)
	for i := 0; i < n && r.Err() == nil; i++ {
		switch target := r.Byte(); target {
		case targetKey:
			out.Results = append(out.Results, OpResult{Entry: kv.DecodeEntry(r)})
		case targetRow:
			out.Results = append(out.Results, OpResult{Row: catalog.DecodeRow(r)})
		default:
			r.Fail(fmt.Errorf("%w: unknown result target %d", wire.ErrValue, target))
		}
	}
	if err := r.Close(); err != nil {
		return Outcome{}, fmt.Errorf("transaction: decode outcome: %w", err)
	}
	return out, nil
}
