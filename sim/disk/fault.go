package disk

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// Errors caused by faults. They are wrapped in an *fs.PathError.
var (
	ErrIO   = errors.New("input/output error")
	ErrFull = errors.New("no space left on device")
)

// OpKind is a kind of operation.
type OpKind uint8

// Operation kinds. Size and Close are not subject to faults and are not counted.
const (
	OpCreate OpKind = iota
	OpOpen
	OpRead
	OpWrite
	OpPreallocate
	OpSync
	OpRename
	OpRemove
	OpList
	OpSyncDir
	OpClose
	numOpKinds
)

var opNames = [numOpKinds]string{
	"create", "open", "read", "write", "preallocate", "sync", "rename", "remove", "list", "sync", "close",
}

// String returns the operation's name.
func (k OpKind) String() string { return opNames[k] }

// Op is one operation on a disk.
type Op struct {
	Kind           OpKind
	File           string // or "" for the directory
	To             string // the new name, for a rename
	Offset, Length int64  // in bytes, for reads, writes and preallocations
}

// String formats the operation as a trace line.
func (o Op) String() string {
	switch o.Kind {
	case OpRead, OpWrite:
		return fmt.Sprintf("%s %s: %d bytes at %d", o.Kind, o.File, o.Length, o.Offset)
	case OpPreallocate:
		return fmt.Sprintf("%s %s: %d bytes", o.Kind, o.File, o.Length)
	case OpRename:
		return fmt.Sprintf("%s %s -> %s", o.Kind, o.File, o.To)
	case OpList, OpSyncDir:
		return o.Kind.String() + " directory"
	}
	return fmt.Sprintf("%s %s", o.Kind, o.File)
}

// FaultKind is a kind of fault.
type FaultKind uint8

// Fault kinds. A fault that does not apply to an operation has no effect and is not
// counted.
const (
	NoFault    FaultKind = iota
	EIO                  // any operation except a sync fails
	Full                 // operations that need space fail: create, write, preallocate, rename
	FailedSync           // a sync fails, and the writes that it should have made durable are lost
	Rot                  // a read finds one bit permanently flipped
	Slow                 // the operation takes Delay, which is added to Stats
	numFaultKinds
)

var faultNames = [numFaultKinds]string{"none", "EIO", "full", "failed sync", "rot", "slow"}

// String returns the fault's name.
func (k FaultKind) String() string { return faultNames[k] }

// Fault describes a fault to inject. The zero value injects nothing.
type Fault struct {
	Kind  FaultKind
	Bit   uint64        // for Rot: the bit to flip, modulo the number of bits read
	Delay time.Duration // for Slow
}

// AppliesTo reports whether the fault can affect an operation.
func (k FaultKind) AppliesTo(op OpKind) bool {
	isSync := op == OpSync || op == OpSyncDir
	switch k {
	case EIO:
		return !isSync
	case Full:
		return op == OpCreate || op == OpWrite || op == OpPreallocate || op == OpRename
	case FailedSync:
		return isSync
	case Rot:
		return op == OpRead
	case Slow:
		return true
	}
	return false
}

// Stats holds a disk's counters.
type Stats struct {
	Ops     [numOpKinds]int    // by OpKind, including failed operations
	Faults  [numFaultKinds]int // by FaultKind
	Delay   time.Duration      // total of all Slow faults; the caller advances its clock by the increase
	Crashes int
	Lost    int // unsynced writes and directory changes lost in crashes
	Torn    int // unsynced writes torn in crashes
	Kept    int // unsynced writes and directory changes that survived crashes
}

// Rates holds the probability of each fault, per operation that it applies to.
type Rates struct {
	EIO, Full, FailedSync, Rot, Slow float64

	Delay time.Duration // maximum delay of a Slow fault
}

// Random returns a hook for [Disk.Fault] that injects random faults. Every operation
// consumes the same amount of randomness, so an extra fault of one kind does not shift
// later faults.
func Random(rng *rand.Rand, r Rates) func(Op) Fault {
	rates := [numFaultKinds]float64{EIO: r.EIO, Full: r.Full, FailedSync: r.FailedSync, Rot: r.Rot, Slow: r.Slow}
	return func(op Op) Fault {
		f := Fault{Bit: rng.Uint64(), Delay: time.Duration(rng.Float64() * float64(r.Delay))}
		for k := EIO; k < numFaultKinds; k++ {
			if rng.Float64() < rates[k] && f.Kind == NoFault && k.AppliesTo(op.Kind) {
				f.Kind = k
			}
		}
		return f
	}
}
