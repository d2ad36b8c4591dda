//go:build !unix

package limit

// SystemFiles returns maxFileLimit, because the open file limit is unknown on this
// platform.
func SystemFiles() OpenFiles { return maxFileLimit }
