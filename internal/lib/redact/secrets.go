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

// minSecret is the length below which a value is not searched for: it would
// match ordinary text.
const minSecret = 4

// Secrets are the secret values in the definition of a check or a watch. The
// server or command that receives them may repeat them in its output. The zero
// value is empty.
type Secrets struct{ values []string }

// Add adds a value, also in the encodings in which a server may repeat it.
func (s *Secrets) Add(value string) {
	if len(value) < minSecret || value == "true" || value == "false" || value == "null" {
		return
	}
	quoted, _ := json.Marshal(value) // a string always encodes
	s.values = append(s.values, value, url.QueryEscape(value), url.PathEscape(value), html.EscapeString(value), string(quoted[1:len(quoted)-1]))
}

// AddURL adds the user info of a URL, and the query parameters that are named
// like secrets or look like them.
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

// plainWord matches a value such as "payments", which a response may well repeat.
var plainWord = regexp.MustCompile(`^[a-z]{1,15}$`)

// AddHeader adds the values of request headers. Any custom header may carry a
// credential, so only short values and single words of those are taken to be public.
func (s *Secrets) AddHeader(h map[string][]string) {
	for name, values := range h {
		for _, v := range values {
			if plainHeader.MatchString(name) || !IsSecretName(name) && len(v) < 8 || !IsSecretName(name) && plainWord.MatchString(v) {
				continue
			}
			s.addData(v)
			if scheme, credential, ok := strings.Cut(v, " "); ok && strings.HasSuffix(strings.ToLower(name), "authorization") {
				s.Add(credential)
				if login, err := base64.StdEncoding.DecodeString(credential); err == nil && strings.EqualFold(scheme, "Basic") {
					_, password, _ := strings.Cut(string(login), ":")
					s.Add(password)
				}
			}
		}
	}
}

// AddBody adds a request body, unless it is as short as "ping", and the secrets
// inside of it.
func (s *Secrets) AddBody(body string) {
	if len(body) >= 8 {
		s.addData(body)
	}
}

func (s *Secrets) addData(data string) {
	s.Add(data)
	s.addPatternMatches(data)
	for word := range strings.FieldsFuncSeq(data, func(r rune) bool { return strings.ContainsRune(" \t\r\n\"'&=;,:<>{}[]", r) }) {
		if LooksSecret(word) {
			s.Add(word)
		}
	}
}

// AddCommand adds the secrets in a command line: what [Text] would hide, and the
// values of options such as --password.
func (s *Secrets) AddCommand(args ...string) {
	line := strings.Join(args, " ")
	s.addPatternMatches(line)
	s.addOptions(args)
	words := strings.Fields(line) // of a script that is one argument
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

// Hide returns output without the secrets, and without the credentials in any
// URL. It leaves the rest alone, because programs parse the output of checks.
func (s *Secrets) Hide(output string) string {
	// The longest goes first, since it may contain another.
	slices.SortFunc(s.values, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	s.values = slices.Compact(s.values)
	for _, v := range s.values {
		output = strings.ReplaceAll(output, v, Mask)
	}
	return hide(output, urlPatterns)
}

// HideTruncated is [Secrets.Hide] for output that was truncated, perhaps in the
// middle of a secret: at its end, at its start, or at the start of the line
// below a status line.
func (s *Secrets) HideTruncated(output string) string {
	parts := strings.SplitN(s.Hide(output), "\n", 2)
	last := &parts[len(parts)-1]
	for _, v := range s.values {
		for n := min(len(v), len(output)); n >= minSecret; n-- {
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
