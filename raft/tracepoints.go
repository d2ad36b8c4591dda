package raft

import "praetor/internal/lib/tracepoint"

// Tracepoints that are logged through Config.Trace.
var (
	// Elections.
	asksForPreVotes = tracepoint.New("raft: asks for pre-votes for term %d")
	campaigns       = tracepoint.New("raft: campaigns")
	votesFor        = tracepoint.New("raft: votes for %s")
	losesElection   = tracepoint.New("raft: loses the election as %s")
	becomesLeader   = tracepoint.New("raft: becomes leader")
	lacksMajority   = tracepoint.New("raft: has not heard from a majority")
	stepsDown       = tracepoint.New("raft: steps down")
	follows         = tracepoint.New("raft: follows %s")

	// Bootstrap and membership.
	bootstraps          = tracepoint.New("raft: bootstraps cluster %x with %s")
	withdrawsBootstrap  = tracepoint.New("raft: withdraws its bootstrap")
	joinsCluster        = tracepoint.New("raft: joins cluster %x")
	ignoresOtherCluster = tracepoint.New("raft: ignores %s of cluster %x")
	usesConfiguration   = tracepoint.New("raft: uses the configuration at index %d: %s")
	leavesConfiguration = tracepoint.New("raft: has left the configuration")

	// Recovery; see recover.go.
	recovers = tracepoint.New("raft: begins epoch %v after index %d")
	diverges = tracepoint.New("raft: stops: %s")

	// Leadership transfer.
	transfersLeadership     = tracepoint.New("raft: transfers the leadership to %s")
	receivesTimeoutNow      = tracepoint.New("raft: is told by %s to campaign")
	abortsTransfer          = tracepoint.New("raft: aborts the leadership transfer to %s")
	startsTermAfterTransfer = tracepoint.New("raft: starts a new term to invalidate the TimeoutNow sent to %s")
	diskStalls              = tracepoint.New("raft: has completed no disk write for %v while its followers have")

	// The log and snapshots.
	truncates          = tracepoint.New("raft: truncates from %d")
	compacts           = tracepoint.New("raft: compacts up to %d")
	sendsSnapshot      = tracepoint.New("raft: sends snapshot %d/%d to %s")
	cannotReadSnapshot = tracepoint.New("raft: cannot read snapshot %d for %s: %v")
	restoresSnapshot   = tracepoint.New("raft: restores snapshot %d/%d")

	// Servers that have lost their log; see recovering.go.
	losesLog      = tracepoint.New("raft: has lost log entries that it had acknowledged and will not vote until the leader resends them")
	withholdsVote = tracepoint.New("raft: cannot vote for %s: this server is new or has lost its log; to elect a leader, start the servers that still have their logs")
	regainsVote   = tracepoint.New("raft: has the log up to %d and may vote")
	resendsLog    = tracepoint.New("raft: resends the log to %s, which has lost entries that it had acknowledged up to index %d")
)

// Tracepoints on rare branches. They are not logged, but the tests must reach each one.
var (
	honorsLeaseAfterRestart = tracepoint.New("raft: honors the previous leader's lease after a restart")
	ignoresVoteRequest      = tracepoint.New("raft: ignores a vote request because it has a leader")
	rejectsStaleCandidate   = tracepoint.New("raft: rejects a candidate with a stale term")
	rejectsStaleLeader      = tracepoint.New("raft: rejects a leader with a stale term")
	yieldsToLeader          = tracepoint.New("raft: a candidate follows a leader")
	getsLateVote            = tracepoint.New("raft: gets a vote after its candidacy")
	sendsTimeoutNow         = tracepoint.New("raft: tells the target of a transfer to campaign")

	rejectsProposal     = tracepoint.New("raft: rejects a proposal during a transfer")
	rejectsMemberChange = tracepoint.New("raft: rejects a membership change while another is in progress")

	retriesAfterHeartbeat     = tracepoint.New("raft: retries a request that a follower has not acknowledged")
	sendsCommitWithoutEntries = tracepoint.New("raft: sends a commit index without entries")
	getsCommittedEntries      = tracepoint.New("raft: receives entries that are partly committed")
	getsOldAppend             = tracepoint.New("raft: receives only committed entries")
	rejectsAppend             = tracepoint.New("raft: rejects an append")
	ignoresOldReject          = tracepoint.New("raft: ignores the rejection of an earlier append")
	probesAfterReject         = tracepoint.New("raft: probes again after a follower rejects acknowledged entries")

	keepsLogForFollower = tracepoint.New("raft: retains the log for a lagging follower")
	getsSnapshot        = tracepoint.New("raft: receives the first chunk of a snapshot")
	getsOldSnapshot     = tracepoint.New("raft: receives a snapshot of committed entries")
	hasSnapshotInLog    = tracepoint.New("raft: receives a snapshot of entries already in its log")
	resendsChunk        = tracepoint.New("raft: resends a snapshot chunk")

	readsByLease   = tracepoint.New("raft: serves a read under its lease")
	failsReads     = tracepoint.New("raft: fails reads because it steps down")
	readExpires    = tracepoint.New("raft: a forwarded read times out")
	ignoresOldRead = tracepoint.New("raft: ignores a read response from a former leader")
)
