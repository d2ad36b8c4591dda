package dns

import (
	"cmp"
	"context"
	"math/rand/v2"

	"praetor/catalog"
)

// AnswerQuery executes the named prepared query, without failover.
//
// Deprecated: use [Snapshot.Query].
func AnswerQuery(s *catalog.State, rng *rand.Rand, name string, client catalog.QuerySource) (*QueryAnswer, error) {
	return (&Snapshot{State: func() *catalog.State { return s }}).Query(context.Background(), rng, "", name, client)
}

// Holders is the former name of [AddressOwners].
//
// Deprecated: Use [AddressOwners].
type Holders = AddressOwners

func (i *Instances) maxAddresses() int { return cmp.Or(i.MaxAddresses, i.MostAddresses) }
