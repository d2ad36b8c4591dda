package raft

import "praetor/internal/lib/tracepoint"

// The steps that a server logs, with their sentences.
var (
	// Elections.
	asksForPreVotes = tracepoint.New("raft: asks for pre-votes for term %d")
	campaigns       = tracepoint.New("raft: campaigns")
	votesFor        = tracepoint.New("raft: votes for %s")
	losesElection   = tracepoint.New("raft: loses as %s")
	becomesLeader   = tracepoint.New("raft: becomes leader")
	lacksMajority   = tracepoint.New("raft: has not heard from a majority")
	stepsDown       = tracepoint.New("raft: steps down")
	follows         = tracepoint.New("raft: follows %s")

	// The cluster and its members.
	bootstraps          = tracepoint.New("raft: bootstraps cluster %x with %s")
	withdrawsBootstrap  = tracepoint.New("raft: withdraws its bootstrap")
	joinsCluster        = tracepoint.New("raft: joins cluster %x")
	ignoresOtherCluster = tracepoint.New("raft: ignores %s of cluster %x")
	usesConfiguration   = tracepoint.New("raft: uses the configuration of %d: %s")
	leavesConfiguration = tracepoint.New("raft: has left the configuration")

	// Recovery; see recover.go.
	recovers = tracepoint.New("raft: begins epoch %v after index %d")
	diverges = tracepoint.New("raft: stops: %s")

	// Leadership transfer.
	transfersLeadership     = tracepoint.New("raft: transfers the leadership to %s")
	receivesTimeoutNow      = tracepoint.New("raft: is told by %s to campaign")
	abortsTransfer          = tracepoint.New("raft: gives up the transfer to %s")
	startsTermAfterTransfer = tracepoint.New("raft: begins a new term, in which %s was told nothing")
	diskStalls              = tracepoint.New("raft: has written nothing for %v, and others have")

	// The log and snapshots.
	truncates          = tracepoint.New("raft: truncates from %d")
	compacts           = tracepoint.New("raft: compacts up to %d")
	sendsSnapshot      = tracepoint.New("raft: sends snapshot %d/%d to %s")
	cannotReadSnapshot = tracepoint.New("raft: cannot read snapshot %d for %s: %v")
	restoresSnapshot   = tracepoint.New("raft: restores snapshot %d/%d")

	// Servers that lost their log; see recovering.go.
	losesLog      = tracepoint.New("raft: has lost a part of its log that it had acknowledged: it gives no vote until the leader has sent it again")
	withholdsVote = tracepoint.New("raft: gives %s no vote: this server's log is lost, or never was; to have a leader, start the servers that still have theirs")
	regainsVote   = tracepoint.New("raft: has the log up to %d and may vote")
	resendsLog    = tracepoint.New("raft: sends %s the log again: it has lost entries that it had acknowledged, up to %d")
)

// Rare branches that are not logged. The tests must reach each of them.
var (
	restarts              = tracepoint.New("raft: stands by its old leader after a restart")
	ignoresVoteRequest    = tracepoint.New("raft: ignores a vote request because it has a leader")
	rejectsStaleCandidate = tracepoint.New("raft: tells a candidate of an old term the new one")
	rejectsStaleLeader    = tracepoint.New("raft: tells a leader of an old term the new one")
	yieldsToLeader        = tracepoint.New("raft: a candidate follows a leader")
	getsLateVote          = tracepoint.New("raft: gets a vote after its candidacy")
	sendsTimeoutNow       = tracepoint.New("raft: tells the target of a transfer to campaign")

	rejectsProposal     = tracepoint.New("raft: refuses a proposal during a transfer")
	rejectsMemberChange = tracepoint.New("raft: refuses a change of members during another")

	retriesAfterHeartbeat = tracepoint.New("raft: asks again for what a follower has not answered")
	sendsCommitAlone      = tracepoint.New("raft: sends a commit index without entries")
	getsCommittedEntries  = tracepoint.New("raft: is sent entries of which some are committed")
	getsOldAppend         = tracepoint.New("raft: is sent only committed entries")
	rejectsAppend         = tracepoint.New("raft: rejects an append")
	ignoresOldReject      = tracepoint.New("raft: ignores the rejection of an earlier append")
	probesAfterReject     = tracepoint.New("raft: asks again after the rejection of acknowledged entries")

	keepsLogForFollower = tracepoint.New("raft: keeps the log for a follower that lags")
	getsSnapshot        = tracepoint.New("raft: is sent the first part of a snapshot")
	getsOldSnapshot     = tracepoint.New("raft: is sent a snapshot of committed entries")
	hasSnapshotInLog    = tracepoint.New("raft: is sent a snapshot of entries that it has")
	resendsChunk        = tracepoint.New("raft: sends a part of a snapshot again")

	readsByLease   = tracepoint.New("raft: reads by lease")
	failsReads     = tracepoint.New("raft: fails reads because it steps down")
	readExpires    = tracepoint.New("raft: a read gets no answer from the leader")
	ignoresOldRead = tracepoint.New("raft: ignores a former leader's answer to a read")
)
