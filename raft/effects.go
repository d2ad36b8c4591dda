package raft

// outbox accumulates effects until the driver calls Effects.
type outbox struct {
	messages      []Message
	reads         []ReadResult
	chunks        []SnapshotPart
	snapshotReads []SnapshotRead
	restore       *SnapshotMeta

	// The slices returned by the previous call to Effects, kept for reuse.
	prevMessages []Message
	prevReads    []ReadResult
}

// Effects returns the work that has accumulated for the driver since the last call. All
// commands proposed since then share one Write and, if they fit, one AppendRequest per
// follower. The returned slices are valid until the next call. The caller must not
// modify the entries.
func (r *Raft) Effects() Effects {
	if r.role == Leader {
		r.replicate()
	}
	r.forwarded.send(r)
	o := &r.out
	e := Effects{
		Messages:      o.messages,
		SnapshotParts: o.chunks,
		Write:         r.disk.issueWrite(r.hard, &r.log),
		Restore:       o.restore,
		Committed:     r.log.undelivered(),
		Reads:         o.reads,
		SnapshotReads: o.snapshotReads,
	}
	r.log.delivered += Index(len(e.Committed))
	// Swap the buffers: the slices returned by the previous call collect the next
	// effects.
	messages, reads := o.prevMessages, o.prevReads
	clear(messages)
	*o = outbox{messages: messages[:0], reads: reads[:0], prevMessages: e.Messages, prevReads: e.Reads}
	return e
}

// HasEffects reports whether Effects may return any work.
func (r *Raft) HasEffects() bool {
	o := &r.out
	mustReplicate := r.role == Leader && r.lead.dirty
	return len(o.messages)+len(o.reads)+len(o.chunks)+len(o.snapshotReads) > 0 ||
		o.restore != nil || r.disk.hasPending() || len(r.log.undelivered()) > 0 ||
		mustReplicate || r.forwarded.hasUnsent()
}

// send sends a message in the current term once the term and vote are durable, which is
// almost always immediately.
func (r *Raft) send(to NodeID, body Body) { r.sendAfter(r.disk.lastHardWrite, to, r.hard.Term, body) }

// sendDurable sends a message in the current term once all earlier writes are durable.
func (r *Raft) sendDurable(to NodeID, body Body) {
	r.sendAfter(r.disk.lastWrite, to, r.hard.Term, body)
}

// sendAfter sends a message once the write with the given ID is durable.
func (r *Raft) sendAfter(after WriteID, to NodeID, term Term, body Body) {
	m := Message{From: r.cfg.ID, To: to, Cluster: r.hard.Cluster, Term: term, Body: body}
	if after > r.disk.durable {
		r.disk.hold(after, m)
		return
	}
	r.out.messages = append(r.out.messages, m)
}

// disk tracks which writes have been issued and which are durable, and holds back
// messages that depend on a pending write.
//
// Every message waits until the sender's term and vote are durable. Otherwise a server
// could lose them in a crash and then vote twice or lead the same term twice. An
// acknowledgment of entries also waits for those entries.
//
// No other message waits. Heartbeats are acknowledged immediately, so a slow disk
// neither triggers an election nor ends the lease, and a leader sends entries to its
// followers before they reach its own disk (thesis 10.2.1).
type disk struct {
	issued        WriteID // last Write passed to the driver
	durable       WriteID // last durable Write
	lastHardWrite WriteID // last Write with a HardState; may not be issued yet
	lastWrite     WriteID // last Write of any kind; may not be issued yet

	next     nextWrite
	inFlight []issuedWrite // issued but not durable yet, in order
	held     []heldMessage
}

// nextWrite describes the contents of the next Write.
type nextWrite struct {
	hard     bool
	snapshot *SnapshotMeta
	from     Index // first entry to write, or 0 if none
}

// issuedWrite is a Write that is not yet durable. Once it completes, the log is durable
// up to last.
type issuedWrite struct {
	id   WriteID
	last Index
}

// heldMessage is a message waiting for a write to become durable.
type heldMessage struct {
	after WriteID
	msg   Message
}

// maxHeldMessages limits the number of held messages while the disk is stalled. Beyond
// the limit the oldest message is dropped, which the protocol treats as message loss.
const maxHeldMessages = 1024

func (d *disk) hasPending() bool {
	return d.next.hard || d.next.snapshot != nil || d.next.from > 0
}

// markHardStateChanged records that the hard state must be written.
func (d *disk) markHardStateChanged() {
	d.next.hard = true
	d.lastHardWrite, d.lastWrite = d.issued+1, d.issued+1
}

// markAppended records that the entries starting at from must be written.
func (d *disk) markAppended(from Index) {
	if d.next.from == 0 || from < d.next.from {
		d.next.from = from
	}
	d.lastWrite = d.issued + 1
}

// markTruncated records that the entries starting at from were removed from the log. An
// in-flight write of those entries must not mark their replacements as durable.
func (d *disk) markTruncated(from Index) {
	for i := range d.inFlight {
		d.inFlight[i].last = min(d.inFlight[i].last, from-1)
	}
}

// markRestored records that a snapshot has replaced the whole log.
func (d *disk) markRestored(meta SnapshotMeta) {
	d.markTruncated(1)
	d.next.snapshot, d.next.from = &meta, 0
	d.lastWrite = d.issued + 1
}

// issueWrite returns the next Write, or nil if there is nothing to write.
func (d *disk) issueWrite(hard HardState, l *log) *Write {
	if !d.hasPending() {
		return nil
	}
	d.issued++
	w := &Write{ID: d.issued, Snapshot: d.next.snapshot}
	if d.next.hard {
		copied := hard // keeps the parameter from escaping to the heap
		w.Hard = &copied
	}
	lastIndex := Index(0) // last index that this write makes durable
	if d.next.from > 0 {
		w.Entries = l.slice(d.next.from, l.last())
		lastIndex = l.last()
	} else if w.Snapshot != nil {
		lastIndex = w.Snapshot.Index
	}
	d.inFlight = append(d.inFlight, issuedWrite{id: w.ID, last: lastIndex})
	d.next = nextWrite{}
	return w
}

// markDurable records that all writes up to id are durable. stable is the last durable
// log index so far, and the result is its new value.
func (d *disk) markDurable(id WriteID, stable Index) Index {
	d.durable = max(d.durable, min(id, d.issued))
	n := 0
	for n < len(d.inFlight) && d.inFlight[n].id <= d.durable {
		stable = max(stable, d.inFlight[n].last)
		n++
	}
	d.inFlight = append(d.inFlight[:0], d.inFlight[n:]...)
	return stable
}

// hold queues m until the given write is durable. Acknowledgments that wait for the
// same write are merged, keeping the higher index.
func (d *disk) hold(after WriteID, m Message) {
	if accept, ok := m.Body.(AppendAccept); ok {
		for i, h := range d.held {
			old, ok := h.msg.Body.(AppendAccept)
			if ok && h.after == after && h.msg.To == m.To && h.msg.Term == m.Term {
				d.held[i].msg.Body = AppendAccept{Match: max(old.Match, accept.Match)}
				return
			}
		}
	}
	if len(d.held) >= maxHeldMessages {
		d.held = append(d.held[:0], d.held[1:]...)
	}
	d.held = append(d.held, heldMessage{after: after, msg: m})
}

// release removes the held messages whose writes are now durable and appends them to
// dst.
func (d *disk) release(dst []Message) []Message {
	kept := d.held[:0]
	for _, h := range d.held {
		if h.after <= d.durable {
			dst = append(dst, h.msg)
		} else {
			kept = append(kept, h)
		}
	}
	clear(d.held[len(kept):])
	d.held = kept
	return dst
}
