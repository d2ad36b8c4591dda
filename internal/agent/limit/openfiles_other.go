//go:build !unix

package limit

func SystemFiles() OpenFiles { return maxFileLimit }
