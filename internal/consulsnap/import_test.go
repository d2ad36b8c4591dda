package consulsnap

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"praetor/internal/acl"
	"praetor/internal/state"
)

func newACLReader() *reader {
	return &reader{index: 1, notes: state.Report{}, state: State{ACL: acl.New()}}
}

func TestBootstrapTokenIsOldestNonExpiringManagementToken(t *testing.T) {
	r := newACLReader()
	if r.chooseBootstrapToken(); !strings.Contains(fmt.Sprint(r.notes), "no management token") {
		t.Errorf("notes = %v, want one about the missing management token", r.notes)
	}
	for i, edit := range []func(*acl.Token){
		func(token *acl.Token) { token.Policies[0].ID = acl.ReadOnlyID },
		func(token *acl.Token) { token.ExpirationTime = token.CreateTime.Add(time.Hour) },
		func(token *acl.Token) { token.Local = true },
		func(*acl.Token) {}, func(*acl.Token) {},
	} {
		token := acl.NewManagementToken(fmt.Sprint("id", 9-i), fmt.Sprint("secret", i), "", time.Unix(int64(i), 0))
		if edit(token); !r.storeRow(acl.OpCreate, token) {
			t.Fatal(r.notes)
		}
	}
	if r.chooseBootstrapToken(); r.state.ACL.First != "id6" {
		t.Errorf("bootstrap token = %q, want id6", r.state.ACL.First)
	}
}

func TestUnusableAuthMethodIsReported(t *testing.T) {
	for _, c := range []struct {
		key          string
		value        any
		stored, note string
	}{
		{"ClockSkewLeeway", 1.5e11, "150000000000", ""}, {"ClockSkewLeeway", uint64(300), `"300ns"`, ""},
		{"ExpirationLeeway", 1e15, "", "at most 24h"}, {"Unknown", true, "", "unknown field"},
	} {
		r := newACLReader()
		r.readMethod(fields{"Name": "m", "Type": "jwt", "Config": map[string]any{"JWKSURL": "https://issuer.test", c.key: c.value}})
		m := acl.Get[*acl.AuthMethod](r.state.ACL, "m", nil)
		if m == nil || !strings.Contains(string(m.Config), c.stored) || !strings.Contains(fmt.Sprint(r.notes), c.note) ||
			c.note == "" && len(r.notes) > 0 {
			t.Errorf("%+v: stored %+v, notes %v", c, m, r.notes)
		}
	}
}

func TestInvalidBindingRuleIsReported(t *testing.T) {
	for _, c := range []struct{ selector, name, note string }{
		{`"nomad_service" in value`, "${value.nomad_service}", ""},
		{`value.team == ops`, "web", "every login with m is denied"},
		{`value.nomad_service ==`, "web", "every login with m is denied"},
		{"", "${value.team}", "no value for ${value.team}"},
	} {
		r := newACLReader()
		r.readMethod(fields{"Name": "m", "Type": "jwt", "Config": map[string]any{
			"JWKSURL": "https://issuer.test", "ClaimMappings": map[string]any{"s": "nomad_service"},
		}})
		r.readBinding(fields{"ID": "rule", "AuthMethod": "m", "Selector": c.selector, "BindType": "service", "BindName": c.name})
		kept := acl.Get[*acl.BindingRule](r.state.ACL, "rule", nil) != nil
		if !kept || !strings.Contains(fmt.Sprint(r.notes), c.note) || c.note == "" && len(r.notes) > 0 {
			t.Errorf("%+v: kept %v, notes %v", c, kept, r.notes)
		}
	}
}
