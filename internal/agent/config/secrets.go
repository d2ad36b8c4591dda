package config

import (
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"

	"praetor/internal/lib/redact"
)

// secret marks a setting whose value may contain a secret in any format. Such values
// never appear in messages.
func secret(s Setting) Setting {
	s.secret = true
	return s
}

// publicKeys records in public whether the values of each key may be shown, indexed by
// foldKey. When a line fails to parse, its position in the schema is unknown. A key
// name is therefore public only if no table marks it as secret.
func (t table) publicKeys(public map[string]bool) map[string]bool {
	for key, s := range t {
		name := foldKey(key)
		if wasPublic, seen := public[name]; s.secret || redact.IsSecretName(key) {
			public[name] = false
		} else if s.IgnoredBecause == "" && s.Keys == nil {
			public[name] = wasPublic || !seen
		}
		s.Keys.publicKeys(public)
	}
	return public
}

// publicKeyCache caches the schema's publicKeys. It is initialized lazily to avoid an
// initialization cycle: the schema's setters report errors, and error reporting reads
// the cache.
var (
	schemaOnce     sync.Once
	publicKeyCache map[string]bool
)

const quotedPattern = `"(?:[^"\\]|\\.)*"`

var (
	// lexeme splits a possibly invalid line into strings, a comment, punctuation and
	// bare words.
	lexeme      = regexp.MustCompile(quotedPattern + `|".*|(?:#|//|/\*).*|[{}\[\],=:]|[^\s{}\[\],=:"]+`)
	keyName     = regexp.MustCompile(`^["']?[\pL_][\pL\d_.-]*["']?$`)
	smallScalar = regexp.MustCompile(`^(?:true|false|null|-?\d{1,5}(?:\.\d{1,3})?|"\d{1,4}(?:ms|s|m|h)")$`)
	quotedInput = regexp.MustCompile(quotedPattern + `|the number [-+.e\d]+`)
)

// maskLine replaces each character of any possible secret in line with an asterisk. It
// preserves keys, punctuation, and the harmless values of public keys. Everything else
// is masked, including comments and the values of unknown and ignored keys.
func maskLine(line string) string {
	schemaOnce.Do(func() { publicKeyCache = defaults().keys().publicKeys(map[string]bool{}) })
	var b strings.Builder
	key, previous := "", "" // the current key and the previous lexeme
	copiedUpTo, inList := 0, false
	for _, span := range lexeme.FindAllStringIndex(line, -1) {
		word, rest := line[span[0]:span[1]], strings.TrimLeft(line[span[1]:], " \t")
		text := strings.Trim(word, `"'`)
		isValue := previous == "=" || previous == ":"
		_, known := publicKeyCache[foldKey(text)]
		show := false
		mayBeKey := !isValue && (!inList || known) && keyName.MatchString(word)
		switch {
		case len(word) == 1 && strings.Contains("{}[],=:", word):
			show, inList = true, word == "[" || word == "," && inList
			// The word is a key: either a known one, or a harmless name followed by '=',
			// ':' or '{'.
		case mayBeKey && (known || strings.IndexAny(rest, "=:{") == 0 && isHarmless(text)):
			show, key, inList = true, text, false
		case isValue || inList:
			startsComment := strings.HasPrefix(word, "#") || strings.HasPrefix(word, "/")
			public := publicKeyCache[foldKey(key)] && isHarmless(text) && !startsComment
			show = public || smallScalar.MatchString(word) && !redact.IsSecretName(key)
			if !inList {
				key = ""
			}
		}
		b.WriteString(line[copiedUpTo:span[0]])
		if copiedUpTo, previous = span[1], word; !show {
			word = maskLexeme(word)
		}
		b.WriteString(word)
	}
	return b.String() + line[copiedUpTo:]
}

// isHarmless reports whether text shows no sign of containing a secret. It treats '@',
// '?' and '=' as such signs, to catch URLs and cloud auto-join strings that are too
// malformed to recognize.
func isHarmless(text string) bool {
	return !strings.ContainsAny(text, "@?=") && redact.Strict(text) == text
}

// maskLexeme masks a lexeme, preserving its width, quotes and comment marker.
func maskLexeme(word string) string {
	inner := strings.TrimSuffix(strings.TrimLeft(word, `"#/`), `"`)
	return strings.Replace(word, inner, strings.Repeat("*", utf8.RuneCountInString(inner)), 1)
}

// syntaxError is like [source.errorAt], for parser messages that quote the input. It
// masks any quoted text that the excerpt does not show.
func (s source) syntaxError(offset int, problem string) *Error {
	e := s.errorAt(offset, "", "")
	e.Problem = quotedInput.ReplaceAllStringFunc(problem, func(q string) string {
		number, isNumber := strings.CutPrefix(q, "the number ")
		switch {
		case q == `"30s"` || strings.Contains(e.Excerpt, strings.Trim(number, `"`)):
			// "30s" is the parser's own example
			return q
		case isNumber:
			return "a number"
		}
		return `"` + redact.Mask + `"`
	})
	return e
}

var providerPattern = regexp.MustCompile(`\bprovider=[\w-]+`)

// redactJoin returns a retry_join entry in a form that is safe for messages. A cloud
// auto-join string contains credentials, so only its provider is kept.
func redactJoin(s string) string {
	if !strings.Contains(s, "=") {
		return s
	}
	return strings.TrimSpace(providerPattern.FindString(s) + " " + redact.Mask)
}
