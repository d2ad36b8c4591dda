package keyring

// ErrClear is the former name of [ErrNotEncrypted].
//
// Deprecated: Use [ErrNotEncrypted].
var ErrClear = ErrNotEncrypted
