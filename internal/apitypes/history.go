package apitypes

import "time"

// HistoryCoverage describes how complete a history response is.
type HistoryCoverage struct {
	Recording bool                // whether the cluster records history
	Since     *time.Time          // when recording began; nil if it has not
	Truncated []HistoryTruncation // subjects that have lost their oldest records
	More      bool                // ?limit left out older records
}

// A HistoryTruncation reports that a subject's records up to Index are gone.
type HistoryTruncation struct {
	Subject string // a key, a prefix, or a description of what the events concern; "" for everything
	Index   uint64
	Time    *time.Time // of the newest lost record; nil if unknown
	Reason  string     // "count", "bytes", "age", "purge" or "restore"
}

// HealthHistory is the response of /v1/history/health, /service/ and /node/.
type HealthHistory struct {
	HistoryCoverage
	Events []HealthEvent // newest first
}

// A HealthEvent is a change of a check's status, or the arrival or removal of a check,
// service instance or node.
type HealthEvent struct {
	Index uint64
	Time  time.Time
	// Type is "check", "check-removed", "service-registered", "service-deregistered",
	// "node-registered" or "node-deregistered".
	Type        string
	Node        string
	ServiceID   string
	ServiceName string
	CheckID     string
	CheckName   string
	From, To    string // the check's status; From is empty for a new check
	Output      string
	AccessorID  string // empty if ACLs are disabled or the cluster made the change itself
}

// KeyHistory is the response of /v1/history/kv/.
type KeyHistory struct {
	HistoryCoverage
	Tracked  bool         // whether the key, or some key under the prefix, is tracked
	Versions []KeyVersion // newest first
}

// KeyContent is what a revert restores of a key.
type KeyContent struct {
	Flags uint64
	Value []byte
}

// A KeyVersion is a write or deletion of a tracked key.
type KeyVersion struct {
	Key        string
	Index      uint64
	Time       *time.Time // nil for a value that was written before tracking began
	AccessorID string
	Created    bool // the key did not exist before
	Deleted    bool
	KeyContent
	Previous *KeyContent // what this version replaced; nil if Created or no longer known
}

// A TrackedPrefix is a prefix whose keys have a history.
type TrackedPrefix struct {
	Prefix string
	Index  uint64 // at which tracking began
	Since  time.Time
}

// Revert is the response of /v1/history/revert/.
type Revert struct {
	Changes []RevertChange // sorted by key
	// Index is the index of the revert. If nothing was written, as in a dry run, it is
	// the index of the state that was examined, which can be passed as ?cas.
	Index uint64
}

// A RevertChange is the effect of a revert on one key.
type RevertChange struct {
	Key      string
	Action   string      // "set" or "delete"
	From, To *KeyContent // nil if the key does not exist
}
