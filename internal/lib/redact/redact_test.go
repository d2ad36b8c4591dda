package redact

import (
	"bytes"
	"errors"
	"log/slog"
	"net/url"
	"strings"
	"testing"
)

const sampleUUID = "5f423562-aca1-43c3-a121-cb0eb2ea1cd3"

func TestTextHidesSecretsByPattern(t *testing.T) {
	for in, want := range map[string]string{
		`Get "http://me:sesame@db:80/a?v=1&token=abc": EOF`: `Get "http://***@db:80/a?v=1&token=***": EOF`,
		"https://sesame@db/":                       "https://***@db/",
		"https://me:se/s@m#e@db/":                  "https://***@db/",
		`tcp "me:sesame@db:5432" is wrong`:         `tcp "me:***@db:5432" is wrong`,
		"/a?X-Amz-Signature=abc&amp;key=d: 200":    "/a?X-Amz-Signature=***&amp;key=***: 200",
		"region=eu secret_access_key=a/b+c tag=x":  "region=eu secret_access_key=*** tag=x",
		`"user=a password=\"b c\""`:                `"user=a password=\"***\""`,
		`{"SecretID": "abc", "Name": "n"}`:         `{"SecretID": "***", "Name": "n"}`,
		"Authorization: Bearer sesame":             "Authorization: Bearer ***",
		"key AAECAwQFBgcICQoLDA0ODw== is unknown":  "key *** is unknown",
		"bad eyJhbGciOiJub25lIn0.e30.c2ln":         "bad ***",
		"open -----BEGIN EC PRIVATE KEY-----\nMHc": "open -----BEGIN EC PRIVATE KEY-----***",
	} {
		if got := Text(in); got != want || Text(got) != got {
			t.Errorf("%s: got %s, then %s; want %s", in, got, Text(got), want)
		}
	}
}

func TestTextKeepsOrdinaryMessages(t *testing.T) {
	for _, s := range []string{
		"token with AccessorID '" + sampleUUID + "' lacks permission 'key:read'", "/v1/kv/a?acquire=" + sampleUUID,
		"http://db:80/@scope/a?mail=a@b", "http://[::1]:80/a@b", "check service:web@host1 is critical",
		"give each agent -encrypt=$(praetor keygen)", "invalid token: it has expired", `key = "read"`,
		"ACL system must be bootstrapped before making any requests that require authorization: ACL not found",
	} {
		if got := Text(s); got != s {
			t.Errorf("Text(%s) = %s, want it unchanged", s, got)
		}
	}
	if got := Strict("found " + sampleUUID +
		" in deregister_critical_service_after"); got != "found *** in deregister_critical_service_after" {
		t.Errorf("Strict: got %s", got)
	}
}

func TestHideTruncatedMasksPartialSecrets(t *testing.T) {
	var s Secrets
	s.AddCommand("sh", "-c", "login --password open-sesame")
	for in, want := range map[string]string{
		"it is open-ses":           "it is ***",
		"n-sesame is wrong":        "*** is wrong",
		"Timed out\nsesame, again": "Timed out\n***, again",
	} {
		if got := s.HideTruncated(in); got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
}

func TestHandlerRedactsWholeRecord(t *testing.T) {
	const address = "http://me:sesame@db/"
	u, _ := url.Parse(address)
	var b bytes.Buffer
	log := slog.New(Handler(slog.NewJSONHandler(&b, nil))).With("a", address).WithGroup("g")
	log.Info(address, "error", errors.New(address), slog.Group("h", "url", u, "list", []string{address}),
		"ports", []int{80}, "node", sampleUUID)
	if got := b.String(); strings.Contains(got, "sesame") || !strings.Contains(got, `"ports":[80],"node":"`+sampleUUID) {
		t.Error(got)
	}
}

func TestHideMasksWholeArgumentsAndKeepsOrdinaryOutput(t *testing.T) {
	var s Secrets
	s.AddCommand("check", "--password=Xy7&kQ92", "--token", "my horse battery", "--user=admin:S3cretPw", "--cache-bypass=true")
	s.AddURL("http://db/health?auth=true")
	s.AddHeader(map[string][]string{"X-Service": {"payments"}})
	const ordinary = `{"ok":true,"service":"payments"}`
	if got := s.Hide("Xy7&kQ92, my horse battery, S3cretPw " + ordinary); got != "***, ***, *** "+ordinary {
		t.Error(got)
	}
}
