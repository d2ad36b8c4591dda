package client

// IsMissing is the former name of [IsNotFound].
//
// Deprecated: Use [IsNotFound].
func IsMissing(err error) bool { return IsNotFound(err) }
