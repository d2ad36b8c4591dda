package wal

import (
	"fmt"
	"io"

	"praetor/raft"
)

// Outgoing reads snapshots in chunks for sending to followers. A follower receives the
// entire snapshot that was current when its transfer started: the file stays open, so
// it remains readable after a newer snapshot replaces it. Outgoing must be used from
// the same goroutine as the WAL.
type Outgoing struct {
	log       *WAL
	transfers map[raft.NodeID]*transfer
}

// transfer is a snapshot that is being sent to one follower.
type transfer struct {
	index raft.Index
	src   *SnapshotReader
	idle  bool // the last chunk was read, or nothing was read since the last CloseIdle
}

// NewOutgoing returns an Outgoing for the snapshots of w.
func NewOutgoing(w *WAL) *Outgoing {
	return &Outgoing{log: w, transfers: map[raft.NodeID]*transfer{}}
}

// Read returns a chunk of a snapshot and reports whether it is the last. It fails if
// the snapshot has been replaced by a newer one and its transfer either has not started
// or was closed by CloseIdle.
func (o *Outgoing) Read(r raft.SnapshotRead) (b []byte, last bool, err error) {
	t := o.transfers[r.To]
	if t == nil || t.index != r.Meta.Index {
		if t, err = o.startTransfer(r); err != nil {
			return nil, false, err
		}
	}
	remaining := uint64(t.src.Size()) - min(r.Offset, uint64(t.src.Size()))
	if remaining == 0 {
		return nil, false, fmt.Errorf("wal: read snapshot %d: offset %d is past the end", r.Meta.Index, r.Offset)
	}
	b = make([]byte, min(uint64(r.Max), remaining))
	if _, err := t.src.ReadAt(b, int64(r.Offset)); err != nil && err != io.EOF {
		return nil, false, err
	}
	last = uint64(len(b)) == remaining
	t.idle = last
	return b, last, nil
}

func (o *Outgoing) startTransfer(r raft.SnapshotRead) (*transfer, error) {
	o.closeTransfer(r.To)
	meta, src, err := o.log.OpenSnapshot()
	if err != nil {
		return nil, err
	}
	if meta.Index != r.Meta.Index {
		src.Close()
		return nil, fmt.Errorf("wal: snapshot %d has been replaced by snapshot %d", r.Meta.Index, meta.Index)
	}
	t := &transfer{index: meta.Index, src: src}
	o.transfers[r.To] = t
	return t, nil
}

func (o *Outgoing) closeTransfer(to raft.NodeID) {
	if t := o.transfers[to]; t != nil {
		t.src.Close()
		delete(o.transfers, to)
	}
}

// CloseIdle closes idle transfers. A transfer is idle if it is complete, or if it has
// made no progress since the previous call because the follower is gone or leadership
// has changed. Call CloseIdle after each new snapshot, because a removed file occupies
// disk space while it is open.
func (o *Outgoing) CloseIdle() {
	for to, t := range o.transfers {
		if t.idle {
			o.closeTransfer(to)
			continue
		}
		t.idle = true
	}
}
