package hcl

import (
	"bytes"
	"cmp"
	"unicode/utf8"
)

// Parse parses an object, with or without enclosing braces. Any error is an [*Error].
func Parse(text []byte) (*Value, error) {
	p := newParser(text, false)
	if p.atPunct("{") {
		return ParseJSON(text)
	}
	v := &Value{Kind: Object}
	err := p.parseObject(v, "", 0)
	return v, cmp.Or(p.scanErr, err)
}

// ParseJSON parses a single JSON value leniently, allowing comments and extra or
// missing commas. Any error is an [*Error].
func ParseJSON(text []byte) (*Value, error) {
	p := newParser(text, true)
	v, err := p.parseValue(0)
	if err == nil && p.token.kind != tokenEOF {
		err = ErrorAt(p.token.offset, "expected the end of the input, found %v", p.token)
	}
	return v, cmp.Or(p.scanErr, err)
}

// newParser returns a parser positioned at the first token.
func newParser(text []byte, json bool) *parser {
	p := &parser{scanner: scanner{text: string(text), json: json}, blocks: map[blockKey]int{}}
	if bytes.HasPrefix(text, []byte("\ufeff")) { // byte order mark, added by some editors
		p.pos = len("\ufeff")
	}
	for i, r := range p.text {
		// RuneError means invalid UTF-8 unless the input really contains U+FFFD.
		if r == utf8.RuneError && !bytes.HasPrefix(text[i:], []byte("\ufffd")) {
			p.scanErr = ErrorAt(i, "invalid UTF-8")
			return p
		}
	}
	p.advance()
	return p
}

// parser is a recursive descent parser with one token of lookahead.
type parser struct {
	scanner
	token   token
	scanErr error            // ends the input, and takes precedence over any error that this causes
	blocks  map[blockKey]int // index of the member that collects each key's blocks
}

// blockKey identifies a key within a specific object.
type blockKey struct {
	object *Value
	key    string
}

// advance moves to the next token.
func (p *parser) advance() {
	if p.token, p.scanErr = p.next(); p.scanErr != nil {
		p.token = token{kind: tokenEOF}
	}
}

// atPunct reports whether the next token is the punctuation s.
func (p *parser) atPunct(s string) bool { return p.token.kind == tokenPunct && p.token.text == s }

// accept consumes the punctuation s and reports whether it was present.
func (p *parser) accept(s string) bool {
	ok := p.atPunct(s)
	if ok {
		p.advance()
	}
	return ok
}

// parseObject parses the members of v up to the closing delimiter, or to the end of the
// input if closing is "".
func (p *parser) parseObject(v *Value, closing string, depth int) error {
	for {
		switch {
		case p.token.kind == tokenEOF && closing == "":
			return nil
		case p.token.kind == tokenEOF:
			return ErrorAt(p.token.offset, "missing %s: the last block is not closed", closing)
		case closing != "" && p.accept(closing):
			return nil
		}
		if err := p.parseMember(v, depth); err != nil {
			return err
		}
		p.accept(",")
	}
}

// parseMember parses `key = value`, `key { ... }` or `key "label" { ... }` into v.
func (p *parser) parseMember(v *Value, depth int) error {
	var keys []token
	for p.token.kind == tokenWord || p.token.kind == tokenString || len(keys) == 0 && p.token.kind == tokenNumber {
		if len(keys) > MaxDepth { // each label is a level
			return p.checkDepth(p.token.offset, len(keys))
		}
		keys = append(keys, p.token)
		p.advance()
	}
	switch {
	case len(keys) == 0:
		return ErrorAt(p.token.offset, "expected a key, found %v", p.token)
	case p.atPunct("{"):
		offset := p.token.offset
		if err := p.checkDepth(offset, depth+len(keys)); err != nil {
			return err
		}
		p.advance()
		block := &Value{Kind: Object, Offset: offset, Block: true}
		p.addBlock(v, keys, block)
		return p.parseObject(block, "}", depth+len(keys))
	case len(keys) == 1 && (p.accept("=") || p.accept(":")):
		value, err := p.parseValue(depth + 1)
		v.Members = append(v.Members, Member{keys[0].text, keys[0].offset, value})
		return err
	}
	return ErrorAt(p.token.offset, "expected = or { after %q, found %v", keys[len(keys)-1].text, p.token)
}

// addBlock inserts a block into v in its JSON form: repeated blocks with the same key
// form a list, and each label becomes a nested key.
func (p *parser) addBlock(v *Value, keys []token, block *Value) {
	key := keys[0]
	id := blockKey{v, key.text}
	if len(keys) > 1 {
		id.key += "\x00" // keep labeled and unlabeled blocks separate
	}
	i, exists := p.blocks[id]
	if !exists {
		i = len(v.Members)
		p.blocks[id] = i
		v.Members = append(v.Members, Member{Key: key.text, Offset: key.offset})
	}
	m := &v.Members[i]
	switch {
	case len(keys) > 1:
		if !exists {
			m.Value = &Value{Kind: Object, Offset: key.offset}
		}
		p.addBlock(m.Value, keys[1:], block)
	case !exists:
		m.Value = block
	case m.Value.Kind == List:
		m.Value.Items = append(m.Value.Items, block)
	default:
		m.Value = &Value{Kind: List, Offset: m.Value.Offset, Items: []*Value{m.Value, block}}
	}
}

func (p *parser) checkDepth(offset, depth int) error {
	if depth > MaxDepth {
		return ErrorAt(offset, "objects and lists are nested more than %d levels deep", MaxDepth)
	}
	return nil
}

// parseValue parses the value after "=" or an element of a list.
func (p *parser) parseValue(depth int) (*Value, error) {
	t := p.token
	v := &Value{Offset: t.offset, Text: t.text}
	switch {
	case t.kind == tokenString:
		v.Kind = String
	case t.kind == tokenNumber:
		v.Kind = Number
	case t.kind == tokenWord && (t.text == "true" || t.text == "false"):
		v.Kind, v.True, v.Text = Bool, t.text == "true", ""
	case t.kind == tokenWord && t.text == "null":
		v.Text = ""
	case t.kind == tokenWord:
		return nil, ErrorAt(t.offset, "strings must be in double quotes: %q", t.text)
	case p.atPunct("{"), p.atPunct("["):
		return p.parseComposite(depth)
	default:
		return nil, ErrorAt(t.offset, "expected a value, found %v", t)
	}
	p.advance()
	return v, nil
}

// parseComposite parses an object in braces or a list in brackets.
func (p *parser) parseComposite(depth int) (*Value, error) {
	v := &Value{Kind: Object, Offset: p.token.offset}
	if err := p.checkDepth(v.Offset, depth); err != nil {
		return nil, err
	}
	if p.accept("{") {
		return v, p.parseObject(v, "}", depth)
	}
	v.Kind = List
	for p.advance(); !p.accept("]"); {
		item, err := p.parseValue(depth + 1)
		if err != nil {
			return nil, err
		}
		v.Items = append(v.Items, item)
		if !p.accept(",") && !p.atPunct("]") {
			return nil, ErrorAt(p.token.offset, "expected a comma or ] in the list, found %v", p.token)
		}
	}
	return v, nil
}
