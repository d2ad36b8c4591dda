package raft

// outbox collects the effects until the driver takes them.
type outbox struct {
	messages      []Message
	reads         []ReadResult
	chunks        []SnapshotPart
	snapshotReads []SnapshotRead
	restore       *SnapshotMeta

	// What the last call of Effects returned. The next call reuses the memory.
	prevMessages []Message
	prevReads    []ReadResult
}

// Effects returns what the driver must do since the last call. All commands
// that were proposed since then share one Write, and one AppendRequest to each
// follower if they fit. The caller may use the slices until the next call. It
// must never change the entries.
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
	messages, reads := o.prevMessages, o.prevReads
	clear(messages)
	*o = outbox{messages: messages[:0], reads: reads[:0], prevMessages: e.Messages, prevReads: e.Reads}
	return e
}

// HasEffects reports whether Effects may have something to do.
func (r *Raft) HasEffects() bool {
	o := &r.out
	return len(o.messages)+len(o.reads)+len(o.chunks)+len(o.snapshotReads) > 0 ||
		o.restore != nil || r.disk.hasPending() || len(r.log.undelivered()) > 0 ||
		r.role == Leader && r.lead.dirty || r.forwarded.hasUnsent()
}

// send sends a message of this term as soon as the term and the vote are durable.
// Nearly always they are already.
func (r *Raft) send(to NodeID, body Body) { r.sendAfter(r.disk.lastHardWrite, to, r.hard.Term, body) }

// sendDurable sends a message of this term once all writes so far are durable.
func (r *Raft) sendDurable(to NodeID, body Body) {
	r.sendAfter(r.disk.lastWrite, to, r.hard.Term, body)
}

// sendAfter sends a message after a write.
func (r *Raft) sendAfter(after WriteID, to NodeID, term Term, body Body) {
	m := Message{From: r.cfg.ID, To: to, Cluster: r.hard.Cluster, Term: term, Body: body}
	if after > r.disk.durable {
		r.disk.hold(after, m)
		return
	}
	r.out.messages = append(r.out.messages, m)
}

// disk knows which writes were requested and which are durable. It holds back the
// messages that depend on a write.
//
// Every message of a term waits until the term and the vote are durable.
// Otherwise a server could forget them in a crash, and vote twice or lead one
// term twice. An acknowledgement of entries waits for the entries as well.
//
// Nothing else waits. A server answers heartbeats at once, so a slow disk costs
// the cluster neither its leader nor the lease. And a leader sends entries to
// its followers before they are on its own disk (thesis 10.2.1).
type disk struct {
	issued        WriteID // the last Write that the driver was given
	durable       WriteID // the last one that is durable
	lastHardWrite WriteID // the last one with a term and vote; it may still be next
	lastWrite     WriteID // the last one of any kind; it may still be next

	next     nextWrite
	inFlight []issuedWrite // issued but not durable yet, in order
	held     []heldMessage
}

// nextWrite is what the next Write will contain.
type nextWrite struct {
	hard     bool
	snapshot *SnapshotMeta
	from     Index // the first entry, or 0 if there are none
}

// issuedWrite is a Write that is not durable yet. When it is, the log is
// durable up to last.
type issuedWrite struct {
	id   WriteID
	last Index
}

// heldMessage is a message that is sent once the write after is durable.
type heldMessage struct {
	after WriteID
	msg   Message
}

// maxHeld limits the held messages of a server whose disk hangs. Beyond it the
// oldest is dropped, which is the same to the protocol as a lost message.
const maxHeld = 1024

func (d *disk) hasPending() bool {
	return d.next.hard || d.next.snapshot != nil || d.next.from > 0
}

// hardChanged records that the hard state must be written.
func (d *disk) hardChanged() {
	d.next.hard = true
	d.lastHardWrite, d.lastWrite = d.issued+1, d.issued+1
}

// appended records that the entries from from on must be written.
func (d *disk) appended(from Index) {
	if d.next.from == 0 || from < d.next.from {
		d.next.from = from
	}
	d.lastWrite = d.issued + 1
}

// truncated records that the log no longer has the old entries from from on. A
// write in flight that holds some of them does not make the new ones durable.
func (d *disk) truncated(from Index) {
	for i := range d.inFlight {
		d.inFlight[i].last = min(d.inFlight[i].last, from-1)
	}
}

// restored records that a snapshot has replaced the whole log.
func (d *disk) restored(meta SnapshotMeta) {
	d.truncated(1)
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
		copied := hard // a copy, so that the parameter itself need not be allocated
		w.Hard = &copied
	}
	lastIndex := Index(0) // this write makes the log durable up to here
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

// markDurable records that all writes up to id are durable. It returns the index up
// to which the log is durable now.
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

// hold keeps m until the write is durable. Two acknowledgements that wait for the
// same write become one, with the higher index.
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
	if len(d.held) >= maxHeld {
		d.held = append(d.held[:0], d.held[1:]...)
	}
	d.held = append(d.held, heldMessage{after: after, msg: m})
}

// release appends the held messages whose writes are durable to dst.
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
