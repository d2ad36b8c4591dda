// Package redact removes secrets from text that leaves the agent: log lines,
// error messages and the output of checks.
//
// [Text] finds secrets by their shape, such as the password in a URL. A token
// has the same shape as a node ID, so Text leaves UUIDs alone; [Strict] hides
// them too, and is for rejected input that could be anything. [Secrets] finds
// the values that a definition is known to contain, whatever their shape.
//
// Nothing here changes stored data. Redact the copy that is shown, and do so
// before shortening it.
package redact

import (
	"regexp"
	"strings"
)

// Mask replaces a secret.
const Mask = "***"

// secretWords are how the names of secrets end.
const secretWords = `token|secret(?:[_-]?id)?|pass(?:word|wd|phrase)?|pwd|(?:api|access|secret|private|[_-])key|credentials?|signature|jwt|encrypt|authorization|cookie`

var (
	secretName = regexp.MustCompile(`(?i)(?:` + secretWords + `|tokens|auth|^key|^sig|^code)$`)

	// In each of these, the first group that matches is the secret. An
	// alternative without a group is an exception.
	userInfo   = regexp.MustCompile(`://([^\s"/?#]+)@|://([^\s"/:\[]*:\d*[^\s"/\d?][^\s"]*)@`)
	bareLogin  = regexp.MustCompile(`(?:^|[\s"=(\[])(?:_?service\w*:\S*|[\w.-]*:([^\s"/*][^\s"\]]*)@[\w\[])`) // but not a check ID such as service:web@1
	parameter  = regexp.MustCompile(`(?i)[?&](?:amp;)?(?:[\w.%-]*(?:` + secretWords + `|auth)|key|sig|code)=((?:[^\s"&#<\\]*[^\s"&#<\\:,])?)`)
	assignment = regexp.MustCompile(`(?i)(?:` + secretWords + `)(?:(?:\\?":| ?=) ?(?:\\"(.*?)\\"|"((?:[^"\\]|\\.)+)"|'([^']+)')|=\$[({]|=([^\s"'&<\\]*[^\s"'&<\\:,;]))`)
	header     = regexp.MustCompile(`(?i)authorization: ACL not found|(?:authorization: *(?:\w+ +)?|\bx-[\w-]*(?:token|key): *)([\w.~+/=*-]{3,})`)
	privateKey = regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----(.+?)(?:-----END|$)`)
	jwt        = regexp.MustCompile(`(eyJ[\w-]{8,}\.[\w-]+\.[\w-]*)`)
	gossipKey  = regexp.MustCompile(`(?:^|[^\w+/])([A-Za-z0-9+/]{22}==|[A-Za-z0-9+/]{43}=)`)

	randomWord = regexp.MustCompile(`(?i)[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[a-z0-9+/]{16,}=*`)
)

// A pattern is a way in which a secret is written.
type pattern struct {
	*regexp.Regexp
	required string // a text without it is not searched
}

var (
	urlPatterns = []pattern{{userInfo, "@"}, {parameter, "="}}
	allPatterns = []pattern{
		{privateKey, "PRIVATE KEY"}, {jwt, "eyJ"}, {gossipKey, "="}, {header, ":"},
		{userInfo, "@"}, {parameter, "="}, {bareLogin, "@"}, {assignment, "="}, {assignment, `":`},
	}
)

// find returns the start and end of each secret of this shape in s.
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
			if strings.Trim(s[span[0]:span[1]], "*") != "" { // else it is masked already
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

// Text hides the user info of URLs, the values of query parameters, headers and
// assignments that are named like secrets, private keys, JWTs and padded gossip
// keys.
func Text(s string) string { return hide(s, allPatterns) }

// Strict hides what [Text] hides, and also UUIDs and long random words.
func Strict(s string) string {
	return randomWord.ReplaceAllStringFunc(Text(s), func(word string) string {
		if LooksSecret(word) || strings.ContainsAny(word, "-=+") {
			return Mask
		}
		return word
	})
}

// IsSecretName reports whether a key, flag, header or parameter is named like a secret.
func IsSecretName(name string) bool { return secretName.MatchString(name) }

// LooksSecret reports whether a value looks more like a password than like a word or
// a number: it has at least eight characters, with both letters and digits.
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
