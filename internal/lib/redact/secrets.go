package redact

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// minSecretLen is the minimum length of a value to hide. Shorter values would match
// ordinary text.
const minSecretLen = 4

// Secrets holds the secret values in a check or watch definition. The check's HTTP
// server or command receives these values and may echo them in its output. The zero
// value is empty.
type Secrets struct{ values []string }

// Add adds a value, along with the encodings in which a server might echo it.
func (s *Secrets) Add(value string) {
	if len(value) < minSecretLen || value == "true" || value == "false" || value == "null" {
		return
	}
	quoted, _ := json.Marshal(value) // a string always encodes
	s.values = append(s.values, value, url.QueryEscape(value), url.PathEscape(value),
		html.EscapeString(value), string(quoted[1:len(quoted)-1]))
}

// AddURL adds a URL's user info and any query parameters whose name or value suggests a
// secret.
func (s *Secrets) AddURL(address string) {
	u, err := url.Parse(address)
	if err != nil {
		return
	}
	if u.User != nil {
		password, _ := u.User.Password()
		s.Add(cmp.Or(password, u.User.Username()))
		s.Add(base64.StdEncoding.EncodeToString([]byte(u.User.Username() + ":" + password)))
	}
	for pair := range strings.FieldsFuncSeq(u.RawQuery, func(r rune) bool { return r == '&' || r == ';' }) {
		name, value, ok := strings.Cut(pair, "=")
		if !ok {
			name, value = "", name
		}
		if IsSecretName(name) || LooksSecret(value) {
			plain, _ := url.QueryUnescape(value) // "" if it is malformed
			s.Add(value)
			s.Add(plain)
		}
	}
}

// plainHeader matches the standard headers that carry no credentials.
var plainHeader = regexp.MustCompile(`(?i)^(?:accept.*|content-.*|host|user-agent|connection|cache-control|origin|x-forwarded-.*)$`)

// plainWord matches an ordinary word such as "payments", which is likely to appear in a
// response.
var plainWord = regexp.MustCompile(`^[a-z]{1,15}$`)

// AddHeader adds the values of request headers. Any custom header may carry a
// credential, so its value is considered public only if it is short or a single word.
func (s *Secrets) AddHeader(h map[string][]string) {
	for name, values := range h {
		for _, v := range values {
			looksPublic := !IsSecretName(name) && (len(v) < 8 || plainWord.MatchString(v))
			if plainHeader.MatchString(name) || looksPublic {
				continue
			}
			s.addData(v)
			if scheme, credential, ok := strings.Cut(v, " "); ok &&
				strings.HasSuffix(strings.ToLower(name), "authorization") {
				s.Add(credential)
				if login, err := base64.StdEncoding.DecodeString(credential); err == nil &&
					strings.EqualFold(scheme, "Basic") {
					_, password, _ := strings.Cut(string(login), ":")
					s.Add(password)
				}
			}
		}
	}
}

// AddBody adds a request body and the secrets inside it. Very short bodies, such as
// "ping", are ignored.
func (s *Secrets) AddBody(body string) {
	if len(body) >= 8 {
		s.addData(body)
	}
}

func (s *Secrets) addData(data string) {
	s.Add(data)
	s.addPatternMatches(data)
	for word := range strings.FieldsFuncSeq(data, func(r rune) bool {
		return strings.ContainsRune(" \t\r\n\"'&=;,:<>{}[]", r)
	}) {
		if LooksSecret(word) {
			s.Add(word)
		}
	}
}

// AddCommand adds the secrets in a command line: anything that [Text] would hide, and
// the values of options such as --password.
func (s *Secrets) AddCommand(args ...string) {
	line := strings.Join(args, " ")
	s.addPatternMatches(line)
	s.addOptions(args)
	words := strings.Fields(line) // splits a script passed as one argument
	for i := range words {
		words[i] = strings.Trim(words[i], `"';`)
	}
	s.addOptions(words)
}

// addOptions adds the values of secret options, written as -name=value or -name value.
func (s *Secrets) addOptions(words []string) {
	for i, word := range words {
		option, value, joined := strings.Cut(word, "=")
		if !joined && i+1 < len(words) && !strings.HasPrefix(words[i+1], "-") {
			value = words[i+1]
		}
		if _, password, ok := strings.Cut(value, ":"); ok && (option == "-u" || option == "--user") {
			s.Add(password)
		} else if strings.HasPrefix(option, "-") && IsSecretName(option) {
			s.Add(value)
		}
	}
}

func (s *Secrets) addPatternMatches(text string) {
	for _, p := range allPatterns {
		for _, span := range p.find(text) {
			secret := text[span[0]:span[1]]
			s.Add(secret)
			if _, password, ok := strings.Cut(secret, ":"); ok && p.Regexp == userInfo {
				s.Add(password)
			}
		}
	}
}

// Hide masks the secrets in output, as well as the credentials in any URL. It leaves
// everything else unchanged, because programs parse check output.
func (s *Secrets) Hide(output string) string {
	// Replace longer values first, since they may contain shorter ones.
	slices.SortFunc(s.values, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	s.values = slices.Compact(s.values)
	for _, v := range s.values {
		output = strings.ReplaceAll(output, v, Mask)
	}
	return hide(output, urlPatterns)
}

// HideTruncated is like [Secrets.Hide] for output that may have been truncated in the
// middle of a secret. It also masks a partial secret at the end of the output or at the
// start of its first or second line. The second line is included because the first may
// be a status line.
func (s *Secrets) HideTruncated(output string) string {
	parts := strings.SplitN(s.Hide(output), "\n", 2)
	last := &parts[len(parts)-1]
	for _, v := range s.values {
		for n := min(len(v), len(output)); n >= minSecretLen; n-- {
			if rest, ok := strings.CutSuffix(*last, v[:n]); ok {
				*last = rest + Mask
			}
			for i := range parts {
				if rest, ok := strings.CutPrefix(parts[i], v[len(v)-n:]); ok {
					parts[i] = Mask + rest
				}
			}
		}
	}
	return strings.Join(parts, "\n")
}

// URL returns a URL without the secrets that [Secrets.AddURL] finds in it.
func URL(address string) string {
	base, query, ok := strings.Cut(address, "?")
	if base = hide(base, urlPatterns); !ok {
		return base
	}
	var s Secrets
	s.AddURL("?" + query)
	return base + s.Hide("?"+query)
}
