package wal

import (
	"fmt"
	"io"

	"praetor/raft"
)

// Outgoing reads snapshots for followers, part by part. A follower gets the
// whole snapshot that was the newest when the transfer began: its file stays
// open, so that it can be read after a newer snapshot has replaced it. Use
// Outgoing in the goroutine of the WAL.
type Outgoing struct {
	log       *WAL
	transfers map[raft.NodeID]*transfer
}

// transfer is a snapshot that is being sent to one follower.
type transfer struct {
	index raft.Index
	src   *SnapshotReader
	idle  bool // the last part was read, or no part since the last call of Rest
}

// NewOutgoing returns an Outgoing for the snapshots of w.
func NewOutgoing(w *WAL) *Outgoing {
	return &Outgoing{log: w, transfers: map[raft.NodeID]*transfer{}}
}

// Read returns a part of a snapshot, and whether it is the last part. It fails
// if a newer snapshot has replaced this one before the transfer began, or after
// Rest has ended the transfer.
func (o *Outgoing) Read(r raft.SnapshotRead) (b []byte, last bool, err error) {
	s := o.transfers[r.To]
	if s == nil || s.index != r.Meta.Index {
		if s, err = o.startTransfer(r); err != nil {
			return nil, false, err
		}
	}
	remaining := uint64(s.src.Size()) - min(r.Offset, uint64(s.src.Size()))
	if remaining == 0 {
		return nil, false, fmt.Errorf("wal: read snapshot %d: it ends before %d", r.Meta.Index, r.Offset)
	}
	b = make([]byte, min(uint64(r.Max), remaining))
	if _, err := s.src.ReadAt(b, int64(r.Offset)); err != nil && err != io.EOF {
		return nil, false, err
	}
	last = uint64(len(b)) == remaining
	s.idle = last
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
		return nil, fmt.Errorf("wal: snapshot %d is not the newest any more, which is %d", r.Meta.Index, meta.Index)
	}
	s := &transfer{index: meta.Index, src: src}
	o.transfers[r.To] = s
	return s, nil
}

func (o *Outgoing) closeTransfer(to raft.NodeID) {
	if s := o.transfers[to]; s != nil {
		s.src.Close()
		delete(o.transfers, to)
	}
}

// Rest ends all transfers that have not moved since the last call: they are
// complete, the follower is gone, or another server leads. Call it with each
// new snapshot, because an open file takes space on the disk even after it was
// removed.
func (o *Outgoing) Rest() {
	for to, s := range o.transfers {
		if s.idle {
			o.closeTransfer(to)
			continue
		}
		s.idle = true
	}
}
