package raft

// A recovering server (a "newcomer" in the exported API) is one that may have lost its
// votes and acknowledged entries, because it started with an empty disk or with an old
// copy of its disk. It may simply be new to the cluster, but it may also be a voter
// whose log was deleted. In that case its acknowledgment may have committed an entry,
// and its vote may have elected a leader. A recovering server therefore grants no votes
// until the leader has sent it the log:
//
//	n1 leads n2 and n3; 5 is committed on n1 and n2; n2 loses its disk
//
//	n1                          n2, empty                 n3, log up to 4
//	                            <------------------------ vote? last 4/2
//	                            no: 5 would be lost
//	heartbeat 8 commit 5 ---->
//	<-------------------- read?
//	heartbeat 9 ----------------------------------------> heartbeat-ack 9
//	read at 5 --------------->  votes once it has 5
//	heartbeat 10 commit 5 --->
//	<- no 5, have nothing from 1
//	append after 0/0: 1 .. 5 ->
//	<------------------ match 5  votes
//
// # Why this is safe
//
// Raft is safe because any two majorities share a member, and that member remembers its
// votes and entries. A server that has lost this state must not act as the shared
// member:
//
//   - It grants no votes, so the next leader is elected only by servers with intact
//     state. At least one of them has each entry that was committed with the help of
//     the lost log.
//   - It does not follow a leader that its lost vote may have helped replace. It first
//     sends the leader a linearizable read, which a majority must confirm. The
//     recovering server is not part of that majority, because it acknowledges nothing
//     until the read completes. If a newer leader was elected before this server
//     started, one of that leader's voters would reject the confirmation.
//   - It votes again once its log matches the leader's up to both the index of that
//     read and the last entry that the leader believed it had. No lost acknowledgment
//     can have committed an entry beyond both.
//
// While catching up, a recovering server acknowledges entries like any follower. These
// acknowledgments count, because it does have the entries. The recovering flag is
// stored on disk, and the server repeats the read in each new term and after each
// restart. It can catch up from a snapshot as well as from entries.
//
// A recovering server does not know whether it is a voter or a learner. This is
// harmless, because learners receive no vote requests. However, do not promote a
// learner while PeerStatus.Missing shows that it lacks part of the log: the cluster may
// need its vote and not get it.
//
// Neither the server that bootstraps a cluster nor the servers that vote for it are
// recovering, because they have the log from its first entry.
//
// # Cost
//
// Until it has caught up, a recovering server is equivalent to a failed server in
// elections. If too few other servers are running, no leader can be elected. The
// missing servers may hold committed entries, so giving up on them is left to an
// operator; see Recover.
//
// # Limitations
//
// A server that starts from an old copy of its disk cannot detect this by itself. It
// finds out when a leader to which it had acknowledged more entries sends a heartbeat
// or finds that the logs differ. Until then it votes based on its stale state. An
// operator who restores a machine image must therefore delete the log in that image. A
// caller that has its own evidence of the loss sets Stored.Incomplete.
//
// Messages that the server sent before losing its state must have been delivered or
// dropped before it votes again. Also, an empty server assumes that any candidate with
// an empty log is bootstrapping the cluster.
//
// The approach comes from B. Liskov, J. Cowling, "Viewstamped Replication Revisited",
// 2012, section 4.3: a recovering replica does not participate until a majority has
// responded to it.

// unknownVote is the HardState.Vote of a recovering server. No server has this ID. A
// release that predates this mechanism reads it as a vote for another server: it grants
// no vote in that term, but votes in the next term as if no state had been lost.
const unknownVote NodeID = "?"

// Newcomer reports whether the server is recovering, meaning that it may have lost
// votes or acknowledged entries. A recovering server grants no votes.
func (h HardState) Newcomer() bool { return h.Vote == unknownVote }

// isEmpty reports whether the disk is empty.
func (s Stored) isEmpty() bool {
	return s.Hard == (HardState{}) && s.Snapshot.Index == 0 && len(s.Entries) == 0
}

// startRecovering records that this server has lost part of its log.
func (r *Raft) startRecovering() {
	if r.hard.Newcomer() {
		return
	}
	r.trace(losesLog)
	r.hard.Vote, r.catchUpIndex = unknownVote, 0
	r.disk.markHardStateChanged()
}

// mayVoteFor reports whether this server's state is intact enough to vote for the
// candidate. A recovering server may vote only for a candidate that is bootstrapping a
// cluster.
func (r *Raft) mayVoteFor(candidate NodeID, b VoteRequest) bool {
	bootstrapping := b.LastIndex == 0 && r.hard.Cluster == 0
	if !r.hard.Newcomer() || bootstrapping {
		return true
	}
	r.trace(withholdsVote, candidate)
	return false
}

// mustConfirmLeader reports whether this server is recovering and has not yet confirmed
// that its leader is current. If so, it requests a read from the leader as
// confirmation.
func (r *Raft) mustConfirmLeader() bool {
	if !r.hard.Newcomer() || r.catchUpIndex > 0 {
		return false
	}
	r.forwarded.requestConfirmation(r.now + r.cfg.ElectionTimeoutMax)
	return true
}

// recordLeaderConfirmed records a successful read: the leader of this term was still
// current, and its log was committed up to index.
func (r *Raft) recordLeaderConfirmed(index Index) { r.catchUpIndex = max(r.catchUpIndex, index) }

// maybeFinishRecovering lets a recovering server vote again once its log matches the
// leader's up to r.catchUpIndex. That is the case if the entry at that index is
// committed or has the leader's term. The change is persisted in the same write as the
// entries, so once the leader learns that they are durable, it can rely on this
// server's vote.
//
// The server still does not know how it voted in the current term. Voting again is
// harmless, because the term already has a leader and cannot elect a second one.
func (r *Raft) maybeFinishRecovering() {
	if !r.hard.Newcomer() || r.catchUpIndex == 0 ||
		r.log.commit < r.catchUpIndex && !r.log.matches(r.catchUpIndex, r.hard.Term) {
		return
	}
	r.trace(regainsVote, r.catchUpIndex)
	r.hard.Vote = ""
	r.disk.markHardStateChanged()
}
