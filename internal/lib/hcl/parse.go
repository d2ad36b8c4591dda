package hcl

import (
	"bytes"
	"unicode/utf8"
)

// Parse reads a text, which is an object with or without its braces. An error is
// an [*Error].
func Parse(text []byte) (*Value, error) {
	p, err := start(text, false)
	if err != nil {
		return nil, err
	}
	if p.is("{") {
		return ParseJSON(text)
	}
	v := &Value{Kind: Object}
	return v, p.object(v, "", 0)
}

// ParseJSON reads one value in JSON, or what is as good as that: it does not mind
// comments, and commas too many or too few. An error is an [*Error].
func ParseJSON(text []byte) (*Value, error) {
	p, err := start(text, true)
	if err != nil {
		return nil, err
	}
	v, err := p.value(0)
	if err == nil && p.token.kind != end {
		err = fail(p.token.at, "expected the end of the text, found %v", p.token)
	}
	return v, err
}

// start returns a parser that has read the first token.
func start(text []byte, json bool) (*parser, error) {
	p := &parser{scanner: scanner{text: string(text), json: json}, blocks: map[place]int{}}
	if bytes.HasPrefix(text, []byte("\ufeff")) { // some editors begin a file with it
		p.at = len("\ufeff")
	}
	for i, r := range p.text {
		if r == utf8.RuneError && !bytes.HasPrefix(text[i:], []byte("\ufffd")) {
			return nil, fail(i, "this is not UTF-8")
		}
	}
	return p, p.advance()
}

// parser reads values, one token ahead.
type parser struct {
	scanner
	token  token
	blocks map[place]int // where the blocks of a key are gathered, by index of the member
}

// place is a key in an object.
type place struct {
	object *Value
	key    string
}

func (p *parser) advance() (err error) {
	p.token, err = p.next()
	return err
}

// is reports whether the next token is a sign.
func (p *parser) is(s string) bool { return p.token.kind == sign && p.token.text == s }

// object reads the members of v up to the closing sign, or to the end of the
// text if that is "".
func (p *parser) object(v *Value, closing string, depth int) error {
	for {
		switch {
		case p.token.kind == end && closing == "":
			return nil
		case p.token.kind == end:
			return fail(p.token.at, "a %s is missing: the last block is still open", closing)
		case closing != "" && p.is(closing):
			return p.advance()
		}
		if err := p.member(v, depth); err != nil {
			return err
		}
		if p.is(",") {
			if err := p.advance(); err != nil {
				return err
			}
		}
	}
}

// member reads "key = value", "key { ... }" or "key "label" { ... }" into v.
func (p *parser) member(v *Value, depth int) error {
	var keys []token
	for p.token.kind == word || p.token.kind == text || len(keys) == 0 && p.token.kind == number {
		keys = append(keys, p.token)
		if err := p.advance(); err != nil {
			return err
		}
	}
	switch {
	case len(keys) == 0:
		return fail(p.token.at, "expected a key, found %v", p.token)
	case p.is("{"):
		at := p.token.at
		if err := p.tooDeep(at, depth+len(keys)); err != nil {
			return err
		}
		if err := p.advance(); err != nil {
			return err
		}
		block := &Value{Kind: Object, At: at, Block: true}
		p.add(v, keys, block)
		return p.object(block, "}", depth+len(keys))
	case len(keys) == 1 && (p.is("=") || p.is(":")):
		if err := p.advance(); err != nil {
			return err
		}
		value, err := p.value(depth + 1)
		v.Members = append(v.Members, Member{keys[0].text, keys[0].at, value})
		return err
	}
	return fail(p.token.at, "expected = or { after %q, found %v", keys[len(keys)-1].text, p.token)
}

// add puts a block where JSON would have it: several of one key are a list, and
// a label is a key of its own.
func (p *parser) add(v *Value, keys []token, block *Value) {
	key := keys[0]
	where := place{v, key.text}
	if len(keys) > 1 {
		where.key += "\x00" // blocks with and without a label do not mix
	}
	i, again := p.blocks[where]
	if !again {
		i = len(v.Members)
		p.blocks[where] = i
		v.Members = append(v.Members, Member{Key: key.text, At: key.at})
	}
	m := &v.Members[i]
	switch {
	case len(keys) > 1:
		if !again {
			m.Value = &Value{Kind: Object, At: key.at}
		}
		p.add(m.Value, keys[1:], block)
	case !again:
		m.Value = block
	case m.Value.Kind == List:
		m.Value.Items = append(m.Value.Items, block)
	default:
		m.Value = &Value{Kind: List, At: m.Value.At, Items: []*Value{m.Value, block}}
	}
}

func (p *parser) tooDeep(at, depth int) error {
	if depth > MaxDepth {
		return fail(at, "more than %d objects and lists inside each other", MaxDepth)
	}
	return nil
}

// value reads what stands after "=", or in a list.
func (p *parser) value(depth int) (*Value, error) {
	t := p.token
	v := &Value{At: t.at, Text: t.text}
	switch {
	case t.kind == text:
		v.Kind = String
	case t.kind == number:
		v.Kind = Number
	case t.kind == word && (t.text == "true" || t.text == "false"):
		v.Kind, v.True, v.Text = Bool, t.text == "true", ""
	case t.kind == word && t.text == "null":
		v.Text = ""
	case t.kind == word:
		return nil, fail(t.at, "texts stand in double quotes: %q", t.text)
	case p.is("{"), p.is("["):
		return p.nested(depth)
	default:
		return nil, fail(t.at, "expected a value, found %v", t)
	}
	return v, p.advance()
}

// nested reads an object in braces, or a list in brackets.
func (p *parser) nested(depth int) (*Value, error) {
	v := &Value{Kind: Object, At: p.token.at}
	if err := p.tooDeep(v.At, depth); err != nil {
		return nil, err
	}
	list := p.is("[")
	if err := p.advance(); err != nil {
		return nil, err
	}
	if !list {
		return v, p.object(v, "}", depth)
	}
	v.Kind = List
	for !p.is("]") {
		item, err := p.value(depth + 1)
		if err != nil {
			return nil, err
		}
		v.Items = append(v.Items, item)
		if p.is("]") {
			break
		}
		if !p.is(",") {
			return nil, fail(p.token.at, "expected a comma or ] in the list, found %v", p.token)
		}
		if err := p.advance(); err != nil {
			return nil, err
		}
	}
	return v, p.advance()
}
