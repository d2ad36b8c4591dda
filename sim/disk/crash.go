package disk

import (
	"bytes"
	"cmp"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// sectorSize is the unit of atomic writes, in bytes.
const sectorSize = 512

// CrashMode specifies what a crash leaves of the unsynced data.
type CrashMode uint8

// The crash modes.
const (
	KeepRandom CrashMode = iota // random for each write and directory change
	KeepNone                    // everything is lost
	KeepTorn                    // writes are torn where possible; directory changes are random
	KeepAll                     // everything is kept
)

// Crash simulates a power failure. A random part of the unsynced data survives, and all
// open files become invalid. The disk can be used again immediately.
func (d *Disk) Crash(rng *rand.Rand) { d.CrashWith(KeepRandom, rng) }

// CrashWith is like Crash, but mode determines what happens to unsynced data.
func (d *Disk) CrashWith(mode CrashMode, rng *rand.Rand) {
	d.stats.Crashes++
	after := d.afterCrash(
		func(int) bool {
			keep := mode.keeps(rng)
			d.countOutcome(keep)
			return keep
		},
		func(_, _ int, w write) []write {
			surviving := mode.survivors(rng, w)
			d.countWrite(w, surviving)
			return surviving
		})
	d.names, d.durable, d.changes = after.names, after.durable, nil
	d.generation++
}

// Crashed returns a new disk in a state that a crash at this moment could leave. It
// does not modify d.
func (d *Disk) Crashed(rng *rand.Rand) *Disk {
	return d.afterCrash(func(int) bool { return KeepRandom.keeps(rng) }, func(_, _ int, w write) []write {
		return KeepRandom.survivors(rng, w)
	})
}

// Copy returns a new disk that holds the durable contents of d.
func (d *Disk) Copy() *Disk { return copyFiles(d.durable, func(n *inode) []byte { return n.durable }) }

// CopyVisible returns a new disk that holds what a program would read from d, including
// unsynced writes.
func (d *Disk) CopyVisible() *Disk {
	return copyFiles(d.names, func(n *inode) []byte { return n.contents })
}

func copyFiles(files map[string]*inode, contents func(*inode) []byte) *Disk {
	c := New()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		b := contents(files[name])
		c.lastID++
		node := &inode{id: c.lastID, name: name, contents: slices.Clone(b), durable: slices.Clone(b)}
		c.names[name], c.durable[name] = node, node
	}
	return c
}

// Rot flips one random bit of durable data and returns the name of the affected file,
// or "" if all files are empty.
func (d *Disk) Rot(rng *rand.Rand) string {
	names := slices.Sorted(maps.Keys(d.durable))
	names = slices.DeleteFunc(names, func(n string) bool { return len(d.durable[n].durable) == 0 })
	if len(names) == 0 {
		return ""
	}
	return d.flipBit(names[rng.IntN(len(names))], rng)
}

// RotSnapshot is like Rot, but corrupts the newest snapshot of a write-ahead log.
func (d *Disk) RotSnapshot(rng *rand.Rand) string {
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(d.durable))) {
		if strings.HasSuffix(name, ".snap") && len(d.durable[name].durable) > 0 {
			return d.flipBit(name, rng)
		}
	}
	return ""
}

func (d *Disk) flipBit(name string, rng *rand.Rand) string {
	node := d.durable[name]
	at := rng.IntN(len(node.durable))
	bit := byte(1) << rng.IntN(8)
	node.durable[at] ^= bit
	if at < len(node.contents) {
		node.contents[at] ^= bit
	}
	d.stats.Faults[Rot]++
	return node.name
}

// AppendGarbage writes garbage after the end of the log: 64 random bytes after the last
// nonzero byte of a file, like a file system that exposes a block's previous contents.
// It picks the last file in name order that has room, because that file holds the end
// of the log. It returns the file's name, or "" if no file has room.
func (d *Disk) AppendGarbage(rng *rand.Rand) string {
	const size, align = 64, 32
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(d.durable))) {
		node := d.durable[name]
		end := len(bytes.TrimRight(node.durable, "\x00"))
		at := (end + align - 1) / align * align
		if end == 0 || at+size > min(len(node.durable), len(node.contents)) {
			continue
		}
		for i := at; i < at+size; i++ {
			node.durable[i] = byte(1 + rng.IntN(255))
			node.contents[i] = node.durable[i]
		}
		d.stats.Faults[Rot]++
		return node.name
	}
	return ""
}

// keeps decides whether a directory change survives.
func (l CrashMode) keeps(rng *rand.Rand) bool {
	switch l {
	case KeepNone:
		return false
	case KeepAll:
		return true
	}
	return rng.IntN(2) == 0
}

// survivors returns the parts of a write that survive.
func (l CrashMode) survivors(rng *rand.Rand, w write) []write {
	switch l {
	case KeepNone:
		return nil
	case KeepAll:
		return []write{w}
	case KeepTorn:
		return tear(rng, w)
	}
	return randomSurvivors(rng, w)
}

// tear returns part of a write: some of its sectors if it spans several, and otherwise
// a prefix.
func tear(rng *rand.Rand, w write) []write {
	var surviving []write
	all := sectors(w)
	for _, s := range all {
		if rng.IntN(2) == 0 {
			surviving = append(surviving, s)
		}
	}
	// If the random choice of sectors did not tear the write, keep a prefix instead.
	if n := len(w.data); len(all) == 1 || len(surviving) == 0 || len(surviving) == len(all) {
		return []write{prefix(w, rng.IntN(max(n, 1)))}
	}
	return surviving
}

// randomSurvivors picks the parts of a write that survive a crash: nothing, everything,
// a prefix, or some of its sectors.
func randomSurvivors(rng *rand.Rand, w write) []write {
	n := len(w.data)
	switch rng.IntN(4) {
	case 0:
		return nil
	case 1:
		return []write{w}
	case 2:
		if n > 1 {
			return []write{prefix(w, 1+rng.IntN(n-1))}
		}
	case 3:
		var surviving []write
		for _, s := range sectors(w) {
			if rng.IntN(2) == 0 {
				surviving = append(surviving, s)
			}
		}
		return surviving
	}
	return nil
}

// prefix returns the first n bytes of a write.
func prefix(w write, n int) write { return write{offset: w.offset, data: w.data[:n]} }

// sectors splits a write at sector boundaries.
func sectors(w write) []write {
	if len(w.data) == 0 {
		return []write{w}
	}
	var out []write
	for len(w.data) > 0 {
		n := min(len(w.data), int(sectorSize-w.offset%sectorSize))
		out = append(out, prefix(w, n))
		w = write{offset: w.offset + int64(n), data: w.data[n:]}
	}
	return out
}

func (d *Disk) countOutcome(kept bool) {
	if kept {
		d.stats.Kept++
	} else {
		d.stats.Lost++
	}
}

func (d *Disk) countWrite(w write, surviving []write) {
	n := 0
	for _, part := range surviving {
		n += len(part.data)
	}
	if n > 0 && n < len(w.data) {
		d.stats.Torn++
		return
	}
	d.countOutcome(len(surviving) > 0)
}

// afterCrash returns a new disk in the state after a crash of d, without modifying d.
// keep reports whether directory change i survives, and survivors returns the surviving
// parts of write i of file f. Files are numbered in creation order.
func (d *Disk) afterCrash(keep func(i int) bool, survivors func(f, i int, w write) []write) *Disk {
	names := maps.Clone(d.durable)
	for i, c := range d.changes {
		if keep(i) {
			c.apply(names)
		}
	}
	after := New()
	after.lastID = d.lastID
	copies := make(map[*inode]*inode)
	for f, node := range d.inodes() {
		b := slices.Clone(node.durable)
		for i, w := range node.pending {
			for _, part := range survivors(f, i, w) {
				b = part.apply(b)
			}
		}
		copies[node] = &inode{id: node.id, contents: b, durable: slices.Clone(b)}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		node := copies[names[name]]
		node.name = name
		after.names[name], after.durable[name] = node, node
	}
	return after
}

// inodes returns all files that have a name or could have one after a crash, in
// creation order.
func (d *Disk) inodes() []*inode {
	seen := make(map[*inode]bool)
	for _, names := range []map[string]*inode{d.names, d.durable} {
		for _, name := range slices.Sorted(maps.Keys(names)) {
			seen[names[name]] = true
		}
	}
	for _, c := range d.changes {
		if c.node != nil {
			seen[c.node] = true
		}
	}
	return slices.SortedFunc(maps.Keys(seen), func(a, b *inode) int { return cmp.Compare(a.id, b.id) })
}

// CrashStates yields a disk for every state that a crash at this moment could leave. It
// covers every subset of the unsynced writes and directory changes and, for each
// subset, every way to tear one of its writes by length or by sector. It is meant for
// short histories, because n writes and changes have 2^n subsets. Only Crash tears
// several writes at once.
func (d *Disk) CrashStates() iter.Seq[*Disk] {
	var writes []write
	first := make(map[int]int) // by file: index of its first write in writes
	for f, node := range d.inodes() {
		first[f] = len(writes)
		writes = append(writes, node.pending...)
	}
	changes := len(d.changes)
	if changes+len(writes) > 20 {
		panic("disk: CrashStates called with more than 20 unsynced writes and changes")
	}
	// state returns the disk on which subset survives. Unless torn is -1, the write
	// with that index is replaced by parts.
	state := func(subset, torn int, parts []write) *Disk {
		has := func(bit int) bool { return subset>>bit&1 == 1 }
		return d.afterCrash(has, func(f, i int, w write) []write {
			switch n := first[f] + i; {
			case !has(changes + n):
				return nil
			case n == torn:
				return parts
			}
			return []write{w}
		})
	}
	return func(yield func(*Disk) bool) {
		for subset := range 1 << (changes + len(writes)) {
			if !yield(state(subset, -1, nil)) {
				return
			}
			for i, w := range writes {
				if subset>>(changes+i)&1 == 0 {
					continue
				}
				for _, parts := range possibleTears(w) {
					if !yield(state(subset, i, parts)) {
						return
					}
				}
			}
		}
	}
}

// possibleTears returns the ways in which a write can be torn: every proper prefix and, if it
// spans several sectors, each sector alone and all sectors but one.
func possibleTears(w write) [][]write {
	var out [][]write
	for n := 1; n < len(w.data); n++ {
		out = append(out, []write{prefix(w, n)})
	}
	all := sectors(w)
	for i := range all {
		if len(all) > 1 {
			out = append(out, all[i:i+1], slices.Concat(all[:i], all[i+1:]))
		}
	}
	return out
}
