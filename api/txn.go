package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"praetor/catalog"
	"praetor/internal/apitypes"
	"praetor/internal/state"
	"praetor/kv"
)

const txnPath = "/v1/txn"

// txnRoutes returns the route for transactions, whose operations (state.Operation) take
// effect atomically.
func (a *API) txnRoutes() []route {
	return []route{{path: txnPath, audience: anyone, putDeletes: true, methods: put("", perOperation, a.txn)}}
}

// defaultMaxTxnBytes is the default of Config.MaxTxn. Consul has the same limit.
const defaultMaxTxnBytes = 512 * 1024

// txnResponse is the response to /v1/txn. One of its two fields is null.
type txnResponse struct {
	Results []txnResult
	Errors  []txnError
}

// txnResult is the value that one operation read or wrote. Exactly one field is set.
type txnResult struct {
	KV      *kv.Entry `json:",omitempty"`
	Node    *Node     `json:",omitempty"`
	Service *Service  `json:",omitempty"`
	Check   *Check    `json:",omitempty"`
}

// txnError describes why an operation failed. OpIndex is zero-based.
type txnError struct {
	OpIndex int
	What    string
}

// txn executes a transaction. A read-only transaction behaves like a GET: it may use
// any consistency mode and bypasses the log. If a transaction is rolled back, the
// response has status 409 and lists an error for each failed operation.
func (a *API) txn(c *call) (any, error) {
	ops, err := a.parseOperations(c)
	if err != nil {
		return nil, err
	}
	writes := slices.ContainsFunc(ops, func(op state.Operation) bool { return op.Verb.IsWrite() })
	if writes { // a write needs current ACLs, even with ?stale
		if err := a.checkPermissionAfterBarrier(c); err != nil {
			return nil, err
		}
	}
	switch denied := a.deniedOperations(c, ops); {
	case denied != nil:
		return c.txnOutcomeResponse(state.Outcome{Errors: denied}), nil
	case writes && !slices.ContainsFunc(ops, lacksSession):
		return a.txnWrite(c, ops)
	}
	v, err := a.viewForRead(c)
	if err != nil {
		return nil, err
	}
	if writes {
		return c.txnOutcomeResponse(missingSessionOutcome(v, ops)), nil
	}
	a.setReadHeaders(c, v.ClientIndex())
	for i, op := range ops {
		if op.Verb == state.VerbGetTree && c.caller != nil { // skip hidden keys instead of collecting them
			ops[i].Visible = c.caller.MayReadKeysFrom
			c.recordFiltered(!v.KV.Hides(op.Entry.Key, c.caller.MayReadKeysFrom))
		}
	}
	c.lane.Acquire()
	defer c.lane.Release()
	out := v.ReadTxn(ops)
	// A server that has not caught up since its restart cannot report data as absent.
	if err := state.ConfirmAbsence(a.cfg.Store); err != nil && (len(out.Errors) > 0 || readsAbsentKey(v, ops)) {
		return nil, err
	}
	return c.txnOutcomeResponse(out), nil
}

// readsAbsentKey reports whether an operation finds no key. The number of results does not
// show this, because get-or-empty always has one, and get-tree may have many.
func readsAbsentKey(v *state.View, ops []state.Operation) bool {
	return slices.ContainsFunc(ops, func(op state.Operation) bool {
		if op.Entry == nil {
			return false
		}
		if op.Verb == state.VerbGetTree {
			return readKeyPage(v.KV, kv.Listing{Prefix: op.Entry.Key, Visible: op.Visible}, 1).entries == nil
		}
		e, _ := v.KV.Get(op.Entry.Key, nil)
		return e == nil
	})
}

// lacksSession reports whether op is a lock or unlock operation without a session.
func lacksSession(op state.Operation) bool {
	return (op.Verb == state.VerbLock || op.Verb == state.VerbUnlock) && op.Entry.Session == ""
}

// missingSessionOutcome returns the outcome of a transaction in which an operation
// lacks a session. Such a transaction always fails, so it bypasses the log. As in
// Consul, the outcome lists the error of every failed operation.
func missingSessionOutcome(v *state.View, ops []state.Operation) state.Outcome {
	out := v.ReadTxn(ops) // the writes are discarded
	for i, e := range out.Errors {
		if lacksSession(ops[e.Op]) {
			out.Errors[i].What = "missing session: the field KV.Session is missing or empty"
		}
	}
	return out
}

func (a *API) txnWrite(c *call, ops []state.Operation) (any, error) {
	for _, op := range ops {
		if op.Verb.IsWrite() && op.Row != nil && (op.Row.Service != nil || len(op.Row.Checks) > 0) {
			a.warnIfAgentOwned(c, op.Row.Node.Node, "it will revert changes that are made only in the catalog")
		}
	}
	res, err := a.submit(c, state.TxnCommand(ops))
	if err != nil {
		return nil, err
	}
	out, err := state.DecodeOutcome(res.Data)
	if err != nil {
		return nil, err
	}
	return c.txnOutcomeResponse(out), nil
}

// txnOutcomeResponse converts the outcome of a transaction to a handler result.
func (c *call) txnOutcomeResponse(out state.Outcome) any {
	if len(out.Errors) > 0 {
		return withStatus{http.StatusConflict, txnResponse{Errors: mapSlice(out.Errors, func(e state.OpError) txnError {
			return txnError{e.Op, e.What}
		})}}
	}
	return txnResponse{Results: mapSlice(filterByACL(c, out.Results,
		c.canReadResult), func(r state.OpResult) txnResult {
		res := txnResult{KV: r.Entry}
		switch {
		case r.Node != nil:
			res.Node = new(toAPINode(r.Node))
		case r.Service != nil:
			res.Service = new(toAPIService(r.Service))
		case r.Check != nil:
			res.Check = new(toAPICheck(r.Check))
			if r.Check.ServiceID == "" {
				res.Check.ServiceTags = nil // as in Consul
			}
		}
		return res
	})}
}

// parseOperations decodes and validates the operations in the request body. It rejects
// input that the state machine would always reject, before it reaches the Raft log.
func (a *API) parseOperations(c *call) ([]state.Operation, error) {
	b, err := c.body(int64(a.cfg.MaxTxn))
	if err != nil {
		return nil, err
	}
	list, err := decodeTxn(b)
	if err != nil {
		return nil, err
	}
	ops := make([]state.Operation, len(list))
	for i := range list {
		if ops[i], err = a.parseOperation(&list[i], c.warn); err != nil {
			return nil, &Error{statusOf(err), fmt.Sprintf("Operation %d: %v", i, err)}
		}
	}
	return ops, nil
}

// parseOperation validates and converts one operation. It calls warn for input that has
// no effect.
func (a *API) parseOperation(op *txnOp, warn func(...string)) (state.Operation, error) {
	switch {
	case op.count() != 1:
		return state.Operation{}, Invalidf("Must have exactly one of KV, Node, Service and Check, got %d", op.count())
	case op.KV != nil:
		return op.KV.toOperation(a.cfg.MaxValue)
	}
	reg, index, verbName := op.registration()
	verb, ok := state.ParseVerb(verbName, false)
	if !ok {
		return state.Operation{}, Invalidf("Unknown verb %.40q: expected get, set, cas, delete or delete-cas", verbName)
	}
	out := state.Operation{Verb: verb, Index: index}
	if a.checkDatacenter(reg.Datacenter) != nil {
		return out, Invalidf("A transaction cannot span datacenters: specify %.40q in ?dc=, not in an operation",
			reg.Datacenter)
	}
	if verb == state.VerbSet || verb == state.VerbCAS {
		row, err := toRegistration(&reg, a.cfg.Datacenter, warn)
		out.Row = &row
		return out, err
	}
	row, err := op.rowKey(reg)
	out.Row = &row
	return out, err
}

// toOperation validates and converts an operation on a key. maxValue is the maximum
// size of the value in bytes.
func (k *txnKV) toOperation(maxValue int) (state.Operation, error) {
	verb, ok := state.ParseVerb(k.Verb, true)
	op := state.Operation{
		Verb: verb, Index: k.Index, Entry: &kv.Entry{Key: k.Key, Value: k.Value, Flags: k.Flags, Session: k.Session},
	}
	isTree := verb == state.VerbGetTree || verb == state.VerbDeleteTree
	switch {
	case !ok:
		return op, Invalidf("Unknown verb %.40q: expected set, cas, lock, unlock, get, get-or-empty, get-tree, "+
			"check-index, check-session, check-not-exists, delete, delete-tree or delete-cas", k.Verb)
	case isTree && len(k.Key) > kv.MaxKey:
		return op, Invalidf("Prefix is too long (%d > %d bytes)", len(k.Key), kv.MaxKey)
	case verb != state.VerbGetTree && k.Key == "": // a get-tree without a key reads all keys
		return op, Invalidf("Must provide key: the field KV.Key is missing or empty")
	case len(k.Value) > maxValue:
		return op, tooLargef("Value for key %.100q is too large (%d > %d bytes)", k.Key, len(k.Value), maxValue)
	case !isTree:
		return op, invalid(kv.ValidateKey(k.Key))
	}
	return op, nil
}

// registration converts an operation on a node, service or check to the equivalent
// catalog registration. It also returns the object's ModifyIndex and the operation's
// verb.
func (op *txnOp) registration() (reg CatalogRegistration, index uint64, verb string) {
	switch {
	case op.Node != nil:
		n := op.Node.Node
		return CatalogRegistration{
			ID: n.ID, Node: n.Node, Address: n.Address, Datacenter: n.Datacenter,
			TaggedAddresses: n.TaggedAddresses, NodeMeta: n.Meta,
		}, n.ModifyIndex, op.Node.Verb
	case op.Service != nil:
		s := &op.Service.Service
		return CatalogRegistration{
			Node: op.Service.Node, SkipNodeUpdate: true, Service: s,
		}, s.ModifyIndex, op.Service.Verb
	}
	c := op.Check.Check
	return CatalogRegistration{
		Node: c.Node, SkipNodeUpdate: true, Checks: []CatalogCheckBody{c},
	}, c.ModifyIndex, op.Check.Verb
}

// rowKey validates an operation that only identifies a node, service or check, such as
// a delete, and returns the identifying fields.
func (op *txnOp) rowKey(reg CatalogRegistration) (catalog.Registration, error) {
	row := catalog.Registration{Node: catalog.Node{Node: reg.Node, ID: reg.ID}}
	id := reg.Node + reg.ID
	switch {
	case op.Service != nil:
		id = reg.Service.ID
		row.Service = &catalog.Service{ID: id}
	case op.Check != nil:
		id = reg.Checks[0].CheckID
		row.Checks = []catalog.Check{{CheckID: id}}
	}
	switch {
	case id == "" && op.Node != nil:
		return row, Invalidf("Must provide node: the fields Node.Node and Node.ID are missing or empty")
	case id == "":
		return row, Invalidf("Must provide ID: the field Service.ID or Check.CheckID is missing or empty")
	case op.Node == nil && reg.Node == "":
		return row, Invalidf("Must provide node: the node name is missing or empty")
	}
	for _, name := range []string{reg.Node, reg.ID, id} {
		if len(name) > catalog.MaxName {
			return row, Invalidf("Name is too long (%d > %d bytes)", len(name), catalog.MaxName)
		}
	}
	return row, nil
}

// txnOp is one operation in the body. Exactly one field must be set.
type txnOp struct {
	KV      *txnKV
	Node    *txnNode
	Service *txnService
	Check   *txnCheck
}

// count returns how many fields are set.
func (op *txnOp) count() (n int) {
	for _, set := range []bool{op.KV != nil, op.Node != nil, op.Service != nil, op.Check != nil} {
		if set {
			n++
		}
	}
	return n
}

// txnKV is an operation on a key.
type txnKV struct {
	Verb, Key, Session string
	Value              []byte
	Flags, Index       uint64
}

// txnNode is an operation on a node.
type txnNode struct {
	Verb string
	Node catalog.Node
}

// txnService is an operation on a service of a node.
type txnService struct {
	Verb, Node string
	Service    CatalogServiceBody
}

// txnCheck is an operation on a check.
type txnCheck struct {
	Verb  string
	Check CatalogCheckBody
}

// decodeTxn decodes the body of a transaction.
func decodeTxn(b []byte) ([]txnOp, error) {
	if b = bytes.TrimSpace(b); !json.Valid(b) || b[0] != '[' {
		var typeErr *json.UnmarshalTypeError
		if err := json.Unmarshal(b, &[]txnOp{}); errors.As(err, &typeErr) {
			return nil, Invalidf("Failed to parse body: expected a list of operations, got %s", typeErr.Value)
		} else if err != nil {
			return nil, Invalidf("Failed to parse body: %v", err)
		}
		return nil, nil // null
	}
	n, err := apitypes.Count(b, state.MaxOperations)
	if err != nil {
		return nil, tooLargef("Transaction contains too many operations (%d > %d)", n, state.MaxOperations)
	}
	ops := make([]txnOp, 0, n)
	for _, item := range apitypes.Elements(b) {
		var op txnOp
		if err := apitypes.DecodeFields(item, &op); err != nil {
			return nil, Invalidf("Failed to parse body: operation %d: %v", len(ops), err)
		}
		ops = append(ops, op)
	}
	return ops, nil
}

// The decoders below accept the same field spellings as Consul. They treat null as an
// omitted field.

// UnmarshalJSON decodes an operation on a key.
func (k *txnKV) UnmarshalJSON(b []byte) error {
	return apitypes.DecodeFields(b, k)
}

// UnmarshalJSON decodes an operation on a node.
func (n *txnNode) UnmarshalJSON(b []byte) error {
	node := into(&n.Node, apitypes.Fields{"CreateIndex": nil, "Locality": nil})
	return apitypes.DecodeFields(b, n, apitypes.Fields{"Node": node})
}

// UnmarshalJSON decodes an operation on a service.
func (s *txnService) UnmarshalJSON(b []byte) error {
	return apitypes.DecodeFields(b, s)
}

// UnmarshalJSON decodes an operation on a check.
func (c *txnCheck) UnmarshalJSON(b []byte) error {
	return apitypes.DecodeFields(b, c)
}
