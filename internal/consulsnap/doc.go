// Package consulsnap reads the state in a snapshot that Consul has saved, and makes
// the stores of Praetor of it.
//
//	s, err := consulsnap.Read(state)      // the file state.bin of the archive
//	s.KV, s.Catalog                   // what a cluster can go on with
//	for _, n := range s.Notes {       // what could not be taken over as it was
//		fmt.Println(n)                // "3 config entries are left out"
//	}
//
// # The format
//
// A state is a header and records up to its end, with no length and no checksum;
// those are in the archive around it:
//
//	{"LastIndex": 79}  | kind | value |  | kind | value |  ...
//
// A value is MessagePack as it was when text and bytes were one kind. Structs are
// maps with the names of their Go fields, so unknown fields, and whole records of an
// unknown kind, can be passed over. Versions 1.8 to 1.18 of Consul are read.
//
// # What changes on the way
//
//   - The agents of the old cluster are gone, and come one by one. Until then what
//     they registered stays findable with its last state: their nodes lose the check
//     serfHealth, which only gossip can keep, and get the metadata [Imported].
//     A node that had failed gets the critical check [FailedCheck].
//   - Sessions end, as they do at every restore, and the keys that they have locked
//     are free: a holder takes its lock again, from this cluster.
//   - Tokens come over with their secrets, policies, roles and auth methods.
//   - What has no counterpart here is left out: the service mesh, peers.
//     Nothing of it is shown, for some of it is secret.
//
// Every difference is counted in a [state.Note], unless nobody can miss it.
package consulsnap
