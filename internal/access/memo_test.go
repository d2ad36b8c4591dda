package access

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"praetor/internal/acl"
)

// The memo must agree with Resolve after each change to the state, in each datacenter,
// on both sides of an expiration, and when secrets share a slot.
func TestMemoAgreesWithResolve(t *testing.T) {
	const policyID, accessor = "11111111-0000-0000-0000-000000000001", "22222222-0000-0000-0000-000000000001"
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	policy := func(access string) *acl.Policy {
		return &acl.Policy{
			ID: policyID, Name: "p", Rules: fmt.Sprintf(`key_prefix "" { policy = %q }`, access), Datacenters: []string{"dc1"},
		}
	}
	token := &acl.Token{
		AccessorID: accessor, SecretID: "secret", ExpirationTime: now.Add(time.Hour),
		Grants: acl.Grants{Policies: []acl.Link{{ID: policyID}}},
	}
	var m memo
	s := acl.New()
	check := func(secret, datacenter string, at time.Time) {
		t.Helper()
		got, gotErr := m.resolve(s, secret, datacenter, at, nil)
		want, wantErr := s.Resolve(secret, datacenter, at, nil)
		if !reflect.DeepEqual(got, want) || (gotErr == nil) != (wantErr == nil) {
			t.Fatalf("index %d, %q in %s at %v: got %v, %v; want %v, %v", s.Index, secret, datacenter, at, got, gotErr, want, wantErr)
		}
	}
	for i, c := range []acl.Command{
		acl.Put(acl.OpCreate, policy("write")), acl.Put(acl.OpCreate, token), acl.Put(acl.OpUpdate, policy("read")),
		{Op: acl.OpDelete, Delete: []acl.Ref{acl.RefOf(token)}},
	} {
		var err error
		if s, _, err = s.Apply(uint64(i+2), c); err != nil {
			t.Fatal(err)
		}
		for _, datacenter := range []string{"dc1", "dc2", "dc1"} {
			check("secret", datacenter, now)
			check("secret", datacenter, token.ExpirationTime)
		}
		for guess := range 8 * memoSlots {
			check(fmt.Sprint(guess), "dc1", now)
		}
	}
}
