// Package consulsnap reads the state in a Consul snapshot and converts it to Praetor's
// stores.
//
//	s, err := consulsnap.Read(state) // state.bin from the snapshot archive
//	s.KV, s.Catalog                  // the imported data
//	for _, n := range s.Notes {      // anything that was changed or skipped
//		fmt.Println(n)
//	}
//
// # The format
//
// A state is a header followed by records. It has no length or checksum of its own; the
// enclosing archive provides those:
//
//	{"LastIndex": 79}  | kind | value |  | kind | value |  ...
//
// Each value uses the old MessagePack format, which does not distinguish strings from
// binary data. Structs are maps keyed by Go field name, so unknown fields and records
// of unknown kinds can be skipped. Consul versions 1.8 to 1.18 are supported.
//
// # Changes during import
//
//   - The old cluster's agents are not members of the new one until they migrate. Until
//     then, their registrations remain discoverable with their last known state. Their
//     nodes lose the serfHealth check, which only gossip can maintain, and gain the
//     metadata key [ImportedMetaKey]. A node that had failed gets the critical check
//     [FailedCheckID].
//   - Sessions are invalidated, as in every restore, and their locks are released.
//     Holders must acquire their locks again from the new cluster.
//   - Tokens are imported with their secrets, policies, roles and auth methods.
//   - Data that has no counterpart in Praetor, such as the service mesh and peerings,
//     is skipped. Its contents are never shown, because some of it is secret.
//
// Every difference that a user could notice is counted in a [state.Note].
package consulsnap
