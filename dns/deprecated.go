package dns

import (
	"context"
	"math/rand/v2"

	"praetor/catalog"
)

// AnswerQuery executes the named prepared query, without failover.
//
// Deprecated: use [Snapshot.Query].
func AnswerQuery(s *catalog.State, rng *rand.Rand, name string, client catalog.Asker) (*QueryAnswer, error) {
	return (&Snapshot{State: func() *catalog.State { return s }}).Query(context.Background(), rng, "", name, client)
}
