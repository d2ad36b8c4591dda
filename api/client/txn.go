package client

import (
	"context"
	"net/http"

	"praetor/internal/apitypes"
	"praetor/kv"
)

// TxnOp is one operation of a transaction. Exactly one field must be set.
type TxnOp struct {
	KV      *TxnKV      `json:",omitempty"`
	Node    *TxnNode    `json:",omitempty"`
	Service *TxnService `json:",omitempty"`
	Check   *TxnCheck   `json:",omitempty"`
}

// TxnKV is an operation on a key. Verb is "set", "cas", "lock", "unlock", "get",
// "get-or-empty", "get-tree", "check-index", "check-session", "check-not-exists",
// "delete", "delete-tree" or "delete-cas".
type TxnKV struct {
	Verb    string
	Key     string
	Value   []byte `json:",omitempty"`
	Flags   uint64 `json:",omitempty"`
	Index   uint64 `json:",omitempty"` // for the verbs that compare the ModifyIndex
	Session string `json:",omitempty"`
}

// TxnNode is an operation on a node. Verb is "get", "set", "cas", "delete" or
// "delete-cas". Services and checks have the same verbs.
type TxnNode struct {
	Verb string
	Node apitypes.Node
}

// TxnService is an operation on a service of a node.
type TxnService struct {
	Verb    string
	Node    string
	Service apitypes.Service
}

// TxnCheck is an operation on a check.
type TxnCheck struct {
	Verb  string
	Check apitypes.CatalogCheckBody
}

// TxnResult holds the object that one operation read or wrote. Exactly one field is
// set.
type TxnResult struct {
	KV      *kv.Entry
	Node    *apitypes.Node
	Service *apitypes.Service
	Check   *apitypes.Check
}

// TxnError describes why an operation failed. OpIndex is zero-based.
type TxnError struct {
	OpIndex int
	What    string
}

// Txn executes up to 128 operations atomically. If any operation fails, nothing is
// changed, failed lists the reasons, and err is nil.
func (c *Client) Txn(ctx context.Context, ops ...TxnOp) (results []TxnResult, failed []TxnError, err error) {
	var out struct {
		Results []TxnResult
		Errors  []TxnError
	}
	_, err = c.send(ctx, "PUT", "/v1/txn", nil, ops, &out)
	// The agent reports a rolled-back transaction with status 409 and a JSON body.
	err = acceptStatus(err, http.StatusConflict, &out)
	return out.Results, out.Errors, err
}
