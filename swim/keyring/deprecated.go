package keyring

// ErrClear is the former name of [ErrNotEncrypted].
//
// Deprecated: Use [ErrNotEncrypted].
var ErrClear = ErrNotEncrypted

// History is the former name of [Removals].
//
// Deprecated: Use [Removals].
type History = Removals

// MaxHistory is the former name of [MaxRemovalsSize].
//
// Deprecated: Use [MaxRemovalsSize].
const MaxHistory = MaxRemovalsSize

// AppendHistory is the former name of [AppendRemovals].
//
// Deprecated: Use [AppendRemovals].
func AppendHistory(dst []byte, r Removals) []byte { return AppendRemovals(dst, r) }

// DecodeHistory is the former name of [DecodeRemovals].
//
// Deprecated: Use [DecodeRemovals].
func DecodeHistory(b []byte) (Removals, error) { return DecodeRemovals(b) }
