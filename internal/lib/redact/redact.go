// Package redact removes secrets from text that leaves the agent: log lines, error
// messages and check output.
//
// [Text] recognizes secrets by pattern, such as the password in a URL. Tokens look like
// node IDs, so Text leaves UUIDs alone; [Strict] hides those too, and is meant for
// rejected input that could contain anything. [Secrets] hides the specific values that
// a definition is known to contain, whatever they look like.
//
// This package never changes stored data. Redact the copy that is displayed, and do so
// before truncating it.
package redact

import (
	"regexp"
	"strings"
)

// Mask replaces a secret.
const Mask = "***"

// secretWords matches the suffixes of names that hold secrets.
const secretWords = `token|secret(?:[_-]?id)?|pass(?:word|wd|phrase)?|pwd|(?:api|access|secret|private|[_-])key|credentials?|signature|jwt|encrypt|authorization|cookie`

var (
	secretName = regexp.MustCompile(`(?i)(?:` + secretWords + `|tokens|auth|^key|^sig|^code)$`)

	// In each of these patterns, the first matching group is the secret. An alternative
	// without a group is an exception that is not redacted.
	userInfo = regexp.MustCompile(`://([^\s"/?#]+)@|://([^\s"/:\[]*:\d*[^\s"/\d?][^\s"]*)@`)
	// but not a check ID such as service:web@1
	loginWithoutScheme = regexp.MustCompile(`(?:^|[\s"=(\[])(?:_?service\w*:\S*|[\w.-]*:([^\s"/*][^\s"\]]*)@[\w\[])`)
	queryParam         = regexp.MustCompile(`(?i)[?&](?:amp;)?(?:[\w.%-]*(?:` + secretWords +
		`|auth)|key|sig|code)=((?:[^\s"&#<\\]*[^\s"&#<\\:,])?)`)
	assignment = regexp.MustCompile(`(?i)(?:` + secretWords +
		`)(?:(?:\\?":| ?=) ?(?:\\"(.*?)\\"|"((?:[^"\\]|\\.)+)"|'([^']+)')|=\$[({]|=([^\s"'&<\\]*[^\s"'&<\\:,;]))`)
	header = regexp.MustCompile(
		`(?i)authorization: ACL not found|(?:authorization: *(?:\w+ +)?|\bx-[\w-]*(?:token|key): *)([\w.~+/=*-]{3,})`)
	privateKey = regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----(.+?)(?:-----END|$)`)
	jwt        = regexp.MustCompile(`(eyJ[\w-]{8,}\.[\w-]+\.[\w-]*)`)
	gossipKey  = regexp.MustCompile(`(?:^|[^\w+/])([A-Za-z0-9+/]{22}==|[A-Za-z0-9+/]{43}=)`)

	randomWord = regexp.MustCompile(`(?i)[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[a-z0-9+/]{16,}=*`)
)

// A pattern matches one syntactic form of secret.
type pattern struct {
	*regexp.Regexp
	required string // input without this substring is skipped
}

var (
	urlPatterns = []pattern{{userInfo, "@"}, {queryParam, "="}}
	allPatterns = []pattern{
		{privateKey, "PRIVATE KEY"}, {jwt, "eyJ"}, {gossipKey, "="}, {header, ":"},
		{userInfo, "@"}, {queryParam, "="}, {loginWithoutScheme, "@"}, {assignment, "="}, {assignment, `":`},
	}
)

// find returns the start and end offsets of each secret in s that matches p.
func (p pattern) find(s string) (spans [][]int) {
	if !strings.Contains(s, p.required) {
		return nil
	}
	for _, m := range p.FindAllStringSubmatchIndex(s, -1) {
		for i := 2; i < len(m); i += 2 {
			if m[i] < m[i+1] {
				spans = append(spans, m[i:i+2])
				break
			}
		}
	}
	return spans
}

func hide(s string, patterns []pattern) string {
	for _, p := range patterns {
		var b strings.Builder
		copied := 0
		for _, span := range p.find(s) {
			if strings.Trim(s[span[0]:span[1]], "*") != "" { // skip values that are already masked
				b.WriteString(s[copied:span[0]] + Mask)
				copied = span[1]
			}
		}
		if copied > 0 {
			s = b.String() + s[copied:]
		}
	}
	return s
}

// Text hides URL user info, private keys, JWTs, padded gossip keys, and the values of
// query parameters, headers and assignments whose names suggest a secret.
func Text(s string) string { return hide(s, allPatterns) }

// Strict is like [Text] but also hides UUIDs and long random-looking words.
func Strict(s string) string {
	return randomWord.ReplaceAllStringFunc(Text(s), func(word string) string {
		// Among the matches of randomWord, "-" indicates a UUID, and "=" or "+"
		// indicates base64.
		if LooksSecret(word) || strings.ContainsAny(word, "-=+") {
			return Mask
		}
		return word
	})
}

// IsSecretName reports whether the name of a key, flag, header or parameter suggests a
// secret.
func IsSecretName(name string) bool { return secretName.MatchString(name) }

// LooksSecret reports whether a value looks more like a password than a word or number,
// meaning that it has at least eight characters and both letters and digits.
func LooksSecret(value string) bool {
	return len(value) >= 8 && strings.ContainsAny(value, "0123456789") &&
		strings.ContainsAny(strings.ToLower(value), "abcdefghijklmnopqrstuvwxyz")
}

// Error returns err with its message passed through [Text], or nil for nil.
// errors.Is and errors.As still find the original.
func Error(err error) error {
	if err == nil {
		return nil
	}
	return redactedError{err}
}

type redactedError struct{ err error }

func (e redactedError) Error() string { return Text(e.err.Error()) }
func (e redactedError) Unwrap() error { return e.err }
