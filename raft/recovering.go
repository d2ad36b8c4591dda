package raft

// A newcomer is a server that may have forgotten its promises. It started with
// an empty disk, or with an older copy of its disk. Perhaps it is new to the
// cluster. But perhaps it is a voter whose log was deleted. Then an entry may
// be committed only because this server acknowledged it, and a leader may have
// been elected by its vote. So a newcomer grants no votes until the leader has
// sent it the log:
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
// # Why that is safe
//
// Raft is safe because any two majorities have a common member, which remembers
// what it promised to the first one. So a server that forgot must not make up a
// majority by what it has forgotten:
//
//   - It votes for nobody. So only servers that remember elect the next leader.
//     One of them has every entry that was committed with the help of the lost
//     log.
//   - It does not follow a leader that may have been replaced with the help of
//     its forgotten vote. It first asks that leader for a linearizable read,
//     which a majority must confirm. It does not belong to that majority,
//     because it acknowledges nothing until the read is answered. If a newer
//     leader had been elected before this server started, one of its voters
//     would refuse.
//   - It votes again once its log is the same as the leader's up to two places:
//     the index of that read, and the last entry that the leader thought it
//     had. No forgotten acknowledgement can have committed an entry after both.
//
// In the meantime a newcomer acknowledges entries like any follower, and that
// counts, because it does have them. It asks for a read again in each new term
// and after each restart: its disk says that it is a newcomer. A snapshot fills
// its log as well as entries do.
//
// A newcomer does not know whether it is a voter or a learner. That does no harm,
// because nobody asks a learner for its vote. But do not make a learner a voter
// while PeerStatus.Missing says that it lacks a part of the log: the cluster may
// need its vote and not get it.
//
// The founder of a cluster is no newcomer, and neither is a server that votes for
// the founder. Both have every entry from the first one on.
//
// # What it costs
//
// Until it has the log again, a server that forgot helps an election no more
// than one that is down. If too few of the others run, there is no leader. The
// missing servers may hold committed entries, and no program should decide to
// give them up. An operator can; see Recover.
//
// # What it does not cover
//
// A server with an older copy of its disk does not notice that at first. It
// notices when a leader to which it had acknowledged more sends a heartbeat, or
// finds that the logs differ. Until then it votes by what it remembers. So
// whoever restores the image of a machine must delete the log in it.
//
// Messages that the server sent before it forgot must have arrived or be lost
// before it votes again. And an empty server takes every candidate with an
// empty log for the founder of the cluster.
//
// The idea is from B. Liskov, J. Cowling, "Viewstamped Replication Revisited",
// 2012, section 4.3: a replica that recovers takes no part until a majority has
// answered it.

// unknownVote is the HardState.Vote of a newcomer. No server has this ID. A
// release that does not know newcomers thinks that the server voted for
// somebody else. It then grants no vote in that term, but votes in the next as
// if it had forgotten nothing.
const unknownVote NodeID = "?"

// Newcomer reports whether the server may have forgotten its promises. It
// grants no votes then.
func (h HardState) Newcomer() bool { return h.Vote == unknownVote }

// isEmpty reports whether the disk is empty.
func (s Stored) isEmpty() bool {
	return s.Hard == (HardState{}) && s.Snapshot.Index == 0 && len(s.Entries) == 0
}

// startRecovering records that this server has lost a part of its log.
func (r *Raft) startRecovering() {
	if r.hard.Newcomer() {
		return
	}
	r.trace(losesLog)
	r.hard.Vote, r.catchUpIndex = unknownVote, 0
	r.disk.hardChanged()
}

// mayVoteFor reports whether this server remembers enough of its past to
// vote for the candidate. For the founder of a cluster it need not remember
// anything.
func (r *Raft) mayVoteFor(candidate NodeID, b VoteRequest) bool {
	bootstrapping := b.LastIndex == 0 && r.hard.Cluster == 0
	if !r.hard.Newcomer() || bootstrapping {
		return true
	}
	r.trace(withholdsVote, candidate)
	return false
}

// mustConfirmLeader reports whether this server is a newcomer whose leader may have been
// replaced. If so, it asks the leader for a read.
func (r *Raft) mustConfirmLeader() bool {
	if !r.hard.Newcomer() || r.catchUpIndex > 0 {
		return false
	}
	r.forwarded.requestConfirmation(r.now + r.cfg.ElectionTimeoutMax)
	return true
}

// leaderConfirmed records the answer: the leader of this term still led, and its log
// was committed up to index.
func (r *Raft) leaderConfirmed(index Index) { r.catchUpIndex = max(r.catchUpIndex, index) }

// maybeFinishRecovering lets a newcomer vote again once its log is the same as the
// leader's up to r.fill. That is so if the log is committed up to there, or has
// an entry of the leader's own term there. The change goes to disk in one write
// with the entries. So when the leader hears that they are durable, it can
// count on the vote.
//
// This server still does not know how it voted in this term. It can do no harm
// to vote again, because the term has a leader already and cannot get a second
// one.
func (r *Raft) maybeFinishRecovering() {
	if !r.hard.Newcomer() || r.catchUpIndex == 0 || r.log.commit < r.catchUpIndex && !r.log.matches(r.catchUpIndex, r.hard.Term) {
		return
	}
	r.trace(regainsVote, r.catchUpIndex)
	r.hard.Vote = ""
	r.disk.hardChanged()
}
