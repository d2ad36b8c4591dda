package consulsnap

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"praetor/internal/acl"
)

func TestImportedTokensMatchConsulAPI(t *testing.T) {
	saved, _ := loadSample(t, "acl")
	s, err := Read(saved)
	if err != nil {
		t.Fatal(err)
	}
	var want struct {
		Tokens []*acl.Token `json:"acl_tokens"`
		Roles  []*acl.Role  `json:"acl_roles"`
	}
	if decodeResponses(t, "acl", &want); len(want.Tokens) == 0 {
		t.Fatal("the sample has no tokens")
	}
	opts := cmp.Options{cmpopts.IgnoreTypes(acl.Stamp{}), cmpopts.IgnoreUnexported(acl.Grants{}), cmpopts.EquateEmpty()}
	for _, token := range want.Tokens {
		if d := cmp.Diff(token, s.ACL.TokenBySecret(token.SecretID, nil), opts); d != "" && token.AccessorID != acl.AnonymousID {
			t.Error(d)
		}
	}
	if d := cmp.Diff(want.Roles, acl.All[*acl.Role](s.ACL, nil), opts); d != "" {
		t.Error(d)
	}
	if s.ACL.Bootstrap == 0 || s.ACL.First == "" || len(acl.All[*acl.BindingRule](s.ACL, nil)) != 1 {
		t.Errorf("want a bootstrapped state with a bootstrap token and one binding rule; notes: %v", s.Notes)
	}
}
