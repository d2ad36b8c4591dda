package apitypes

import "time"

// Explanation is the response to /v1/acl/explain. It describes which token applies at
// this agent and what the token may do.
type Explanation struct {
	AccessorID    string // empty if no server could resolve the token
	Description   string
	Origin        string   // where the token came from
	Sources       []string // policies and templates that apply in this datacenter
	Warnings      []string // rules that shadow rules from another source
	DefaultPolicy string

	// The result of checking ?resource, ?access and ?name, if they were given. Question
	// is the permission that was checked, in text form.
	Question string   `json:",omitempty"`
	Allow    *bool    `json:",omitempty"`
	Reason   string   `json:",omitempty"`
	Hidden   []string `json:",omitempty"` // rules that would allow the request but are shadowed
}

// ReplicationStatus is the response of /v1/acl/replication.
type ReplicationStatus struct {
	Enabled, Running                                           bool
	SourceDatacenter, ReplicationType                          string
	ReplicatedIndex, ReplicatedRoleIndex, ReplicatedTokenIndex uint64
	LastSuccess, LastError                                     time.Time
	LastErrorMessage                                           string
}
