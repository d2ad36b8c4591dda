// Package archive implements the file format of the snapshots that operators save,
// inspect and restore. It is exported only for the project's own commands; applications
// should not import it. The format is Consul's: a gzipped tar archive with three files.
//
//	meta.json    snapshot metadata: index, term and servers (Meta)
//	state.bin    the state, in a program-specific encoding
//	SHA256SUMS   checksums of the other two files, in the format of
//	             sha256sum(1): hexadecimal digest, two spaces, file name
//
//	err := archive.Write(w, archive.Meta{Index: 7}, view.Save)
//	meta, state, err := archive.Read(r, 1<<30)
//
// The container format matches Consul's and can be read with tar and sha256sum. The
// encoding of state.bin is specific to Praetor; its first bytes identify the program
// that wrote it.
//
// A large state that compression would shrink by less than a quarter, such as one with
// encrypted values, is stored in uncompressed gzip blocks, which are much faster to
// write and read.
//
// Write's memory use is independent of the size of the state, because it serializes the
// state twice: once to measure it and once to write it. If Read returns no error, the
// data is complete and uncorrupted.
package archive
