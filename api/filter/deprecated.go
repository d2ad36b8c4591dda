package filter

// Truth is the former name of [Bool].
//
// Deprecated: Use [Bool].
func Truth[T any](get func(T) bool) Field[T] { return Bool(get) }
