package raft

import "praetor/internal/steps"

// The steps that a server logs, with their sentences.
var (
	// Elections.
	asksForPreVotes = steps.New("raft: asks for pre-votes for term %d")
	campaigns       = steps.New("raft: campaigns")
	votesFor        = steps.New("raft: votes for %s")
	losesElection   = steps.New("raft: loses as %s")
	becomesLeader   = steps.New("raft: becomes leader")
	lacksMajority   = steps.New("raft: has not heard from a majority")
	stepsDown       = steps.New("raft: steps down")
	follows         = steps.New("raft: follows %s")

	// The cluster and its members.
	bootstraps          = steps.New("raft: bootstraps cluster %x with %s")
	withdrawsBootstrap  = steps.New("raft: withdraws its bootstrap")
	joinsCluster        = steps.New("raft: joins cluster %x")
	meetsOtherCluster   = steps.New("raft: ignores %s of cluster %x")
	usesConfiguration   = steps.New("raft: uses the configuration of %d: %s")
	leavesConfiguration = steps.New("raft: has left the configuration")

	// Recovery; see recover.go.
	recovers = steps.New("raft: begins epoch %v after index %d")
	diverges = steps.New("raft: stops: %s")

	// Leadership transfer.
	transfersLeadership = steps.New("raft: transfers the leadership to %s")
	isToldToCampaign    = steps.New("raft: is told by %s to campaign")
	givesUpTransfer     = steps.New("raft: gives up the transfer to %s")
	leadsInNewTerm      = steps.New("raft: begins a new term, in which %s was told nothing")
	diskHangs           = steps.New("raft: has written nothing for %v, and others have")

	// The log and snapshots.
	truncates          = steps.New("raft: truncates from %d")
	compacts           = steps.New("raft: compacts up to %d")
	sendsSnapshot      = steps.New("raft: sends snapshot %d/%d to %s")
	cannotReadSnapshot = steps.New("raft: cannot read snapshot %d for %s: %v")
	restoresSnapshot   = steps.New("raft: restores snapshot %d/%d")

	// Servers that lost their log; see newcomer.go.
	losesLog      = steps.New("raft: has lost a part of its log that it had acknowledged: it gives no vote until the leader has sent it again")
	refusesVote   = steps.New("raft: gives %s no vote: this server's log is lost, or never was; to have a leader, start the servers that still have theirs")
	regainsVote   = steps.New("raft: has the log up to %d and may vote")
	sendsLogAgain = steps.New("raft: sends %s the log again: it has lost entries that it had acknowledged, up to %d")
)

// Rare branches that are not logged. The tests must reach each of them.
var (
	restarts            = steps.New("raft: stands by its old leader after a restart")
	ignoresVoteRequest  = steps.New("raft: ignores a vote request because it has a leader")
	refusesOldCandidate = steps.New("raft: tells a candidate of an old term the new one")
	refusesOldLeader    = steps.New("raft: tells a leader of an old term the new one")
	yieldsToLeader      = steps.New("raft: a candidate follows a leader")
	getsLateVote        = steps.New("raft: gets a vote after its candidacy")
	tellsToCampaign     = steps.New("raft: tells the target of a transfer to campaign")

	refusesProposal     = steps.New("raft: refuses a proposal during a transfer")
	refusesMemberChange = steps.New("raft: refuses a change of members during another")

	asksAfterHeartbeat   = steps.New("raft: asks again for what a follower has not answered")
	sendsCommitAlone     = steps.New("raft: sends a commit index without entries")
	getsCommittedEntries = steps.New("raft: is sent entries of which some are committed")
	getsOldAppend        = steps.New("raft: is sent only committed entries")
	rejectsAppend        = steps.New("raft: rejects an append")
	ignoresOldReject     = steps.New("raft: ignores the rejection of an earlier append")
	doubtsReject         = steps.New("raft: asks again after the rejection of acknowledged entries")

	keepsLogForFollower = steps.New("raft: keeps the log for a follower that lags")
	getsSnapshot        = steps.New("raft: is sent the first part of a snapshot")
	getsOldSnapshot     = steps.New("raft: is sent a snapshot of committed entries")
	hasSnapshotInLog    = steps.New("raft: is sent a snapshot of entries that it has")
	sendsPartAgain      = steps.New("raft: sends a part of a snapshot again")

	readsByLease   = steps.New("raft: reads by lease")
	failsReads     = steps.New("raft: fails reads because it steps down")
	readExpires    = steps.New("raft: a read gets no answer from the leader")
	ignoresOldRead = steps.New("raft: ignores a former leader's answer to a read")
)
