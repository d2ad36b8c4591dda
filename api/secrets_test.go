package api

import (
	"strings"
	"testing"

	"praetor/internal/acl"
)

func TestAuthMethodCredentialsAreRedacted(t *testing.T) {
	stored := &acl.AuthMethod{
		Config: []byte(`{"JWKSURL": "https://me:sesame@idp/keys?api_key=sesame", "ServiceAccountJWT": "sesame", "BoundIssuer": "https://idp/"}`),
	}
	got := string(redactAuthMethod(&call{caller: &acl.Caller{}}, nil, stored).Config)
	if strings.Contains(got, "sesame") || !strings.Contains(got, `"https://idp/"`) || !strings.Contains(got, "@idp/keys") {
		t.Error(got)
	}
}
