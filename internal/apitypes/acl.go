package apitypes

import "time"

// Explanation is the answer of /v1/acl/explain: which token counts at this
// agent, and what it may do.
type Explanation struct {
	AccessorID    string // "" if no server can tell
	Description   string
	Origin        string   // where the token comes from
	Sources       []string // the policies and templates whose rules it has in this datacenter
	Warnings      []string // rules that hide those of another source
	DefaultPolicy string

	// The answer to ?resource, ?access and ?name, if they are given.
	Question string   `json:",omitempty"`
	Allow    *bool    `json:",omitempty"`
	Reason   string   `json:",omitempty"`
	Hidden   []string `json:",omitempty"` // rules that would allow it, but lose
}

// ReplicationStatus is the answer of /v1/acl/replication.
type ReplicationStatus struct {
	Enabled, Running                                           bool
	SourceDatacenter, ReplicationType                          string
	ReplicatedIndex, ReplicatedRoleIndex, ReplicatedTokenIndex uint64
	LastSuccess, LastError                                     time.Time
	LastErrorMessage                                           string
}
