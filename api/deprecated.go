package api

// Missingf is the former name of [NotFoundf].
//
// Deprecated: Use [NotFoundf].
func Missingf(format string, args ...any) error { return NotFoundf(format, args...) }

// Needs is the former name of [API.RequiredPermission].
//
// Deprecated: Use [API.RequiredPermission].
func (a *API) Needs(path, method string) string { return a.RequiredPermission(path, method) }

// Everywhere is the former name of [CommonParameters].
//
// Deprecated: Use [CommonParameters].
func Everywhere() []Parameter { return CommonParameters() }
