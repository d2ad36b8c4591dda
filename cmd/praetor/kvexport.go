package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"praetor/api/client"
	"praetor/internal/lib/textfile"
	"praetor/kv"
)

// exportEntry is one key in the output of kv export, which uses Consul's format.
type exportEntry struct {
	Key   string `json:"key"`
	Flags uint64 `json:"flags"`
	Value []byte `json:"value"` // base64 in JSON
}

var kvExportCommand = command{
	name:     "kv export",
	args:     "[PREFIX]",
	synopsis: "export keys and values as JSON",
	stale:    true,
	about: `
Prints all keys under the prefix, with their values and flags, in the JSON
format that 'kv import' reads. Indexes and locks are not exported.

    $ praetor kv export redis/ > redis.json`,
	action: func(ctx context.Context, c *invocation) error {
		prefix, err := keyArgument(c.args, true)
		if err != nil {
			return err
		}
		entries, _, err := c.client.KV.List(ctx, prefix, client.QueryOptions{})
		if err != nil {
			return err
		}
		out := make([]exportEntry, len(entries))
		for i, e := range entries {
			out[i] = exportEntry{e.Key, e.Flags, append([]byte{}, e.Value...)}
		}
		enc := json.NewEncoder(c.stdout.raw)
		enc.SetIndent("", "\t")
		return enc.Encode(out)
	},
}

var kvImportCommand = command{
	name:     "kv import",
	args:     "DATA",
	synopsis: "import keys from a JSON export",
	about: `
Writes the keys in the output of 'kv export'. DATA is the JSON itself, @FILE
to read it from a file, or - to read it from standard input. Other keys are
left unchanged. The input may contain several concatenated exports.

    $ praetor kv import @redis.json
    Imported: redis/config/connections
    Imported: redis/config/memory`,
	options: func(fs *flag.FlagSet) action {
		prefix := fs.String("prefix", "", "prepend this `text` to each key")
		return func(ctx context.Context, c *invocation) error { return kvImport(ctx, c, *prefix) }
	},
}

func kvImport(ctx context.Context, c *invocation, prefix string) error {
	if len(c.args) != 1 {
		return usageError(fmt.Sprintf("expected one argument (JSON, @FILE or -), got %d", len(c.args)))
	}
	var in io.Reader = strings.NewReader(c.args[0])
	if name, ok := strings.CutPrefix(c.args[0], "@"); ok {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		in = f
	} else if c.args[0] == "-" {
		in = c.stdin
	} else if _, err := os.Stat(c.args[0]); err == nil {
		return usageError(fmt.Sprintf("the argument is parsed as JSON; to read the file, use @%s", c.args[0]))
	}
	keys, err := readExports(in, prefix) // validate every key before writing any
	if err != nil {
		return fmt.Errorf("nothing was imported: %w", err)
	}
	for i, k := range keys {
		if err := c.client.KV.Put(ctx, k.Key, *k.Value, k.Flags); err != nil {
			return withProgress(i, len(keys), fmt.Errorf("key %s: %w", k.Key, err))
		}
		c.stdout.printf("Imported: %s\n", k.Key)
	}
	return nil
}

// withProgress adds the number of completed items to err.
func withProgress(done, total int, err error) error {
	if total == 1 {
		return err
	}
	return fmt.Errorf("%w; %d of %d completed", err, done, total)
}

// importEntry is one key to import. It comes from an export or from a /v1/kv/ response,
// whose additional fields are ignored.
type importEntry struct {
	Key   string
	Flags uint64
	Value *[]byte // nil if missing or null

	LockIndex, CreateIndex, ModifyIndex uint64
	Session, Namespace, Partition       string
}

// readExports reads one or more JSON lists of keys and prepends prefix to each key.
func readExports(in io.Reader, prefix string) (keys []importEntry, err error) {
	text, err := io.ReadAll(in)
	if err == nil {
		text, err = textfile.ToUTF8(text)
	}
	if err != nil {
		return nil, err
	}
	dec := json.NewDecoder(bytes.NewReader(text))
	for lists := 0; ; lists++ {
		var list []json.RawMessage
		err := dec.Decode(&list)
		switch {
		case errors.Is(err, io.EOF) && lists > 0:
			return keys, nil
		case err != nil:
			offset := dec.InputOffset()
			if syntaxErr := (*json.SyntaxError)(nil); errors.As(err, &syntaxErr) {
				offset = syntaxErr.Offset
			}
			line := 1 + bytes.Count(text[:min(offset, int64(len(text)))], []byte("\n"))
			return nil, fmt.Errorf("line %d: expected a list of keys: %s", line, describeJSONError(err))
		}
		for _, entry := range list {
			k, err := parseImportEntry(entry, prefix)
			if err != nil {
				return nil, fmt.Errorf("key %d: %w", len(keys)+1, err)
			}
			keys = append(keys, k)
		}
	}
}

// floatFlags matches a "flags" value written as a float, such as 3.0, as spreadsheets
// do. A float with more than 15 digits may have lost precision, so it does not match
// and is rejected.
var floatFlags = regexp.MustCompile(`(?i)([{,]\s*"flags"\s*:\s*\d{1,15})\.0+(\s*[,}])`)

func parseImportEntry(entry []byte, prefix string) (k importEntry, err error) {
	dec := json.NewDecoder(bytes.NewReader(floatFlags.ReplaceAll(entry, []byte("$1$2"))))
	dec.DisallowUnknownFields()
	switch err := dec.Decode(&k); {
	case err != nil:
		return k, errors.New(describeJSONError(err))
	case k.Key == "":
		return k, errors.New("the entry has no key")
	case k.Value == nil && k.ModifyIndex > 0: // the API returns null for an empty value
		k.Value = new([]byte)
	case k.Value == nil:
		return k, fmt.Errorf(`%q has no value; use "" for an empty value`, k.Key)
	case len(*k.Value) > kv.MaxValue:
		return k, fmt.Errorf("the value of %q is %d bytes; the limit is %d", k.Key, len(*k.Value), kv.MaxValue)
	}
	k.Key = prefix + k.Key
	return k, kv.ValidateKey(k.Key)
}

// describeJSONError returns a readable description of a JSON decoding error.
func describeJSONError(err error) string {
	var typeErr *json.UnmarshalTypeError
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "unexpected end of input"
	case errors.As(err, &typeErr) && typeErr.Field != "":
		return fmt.Sprintf("%s: found %s", strings.ToLower(typeErr.Field), typeErr.Value)
	case errors.As(err, &typeErr):
		return "found " + typeErr.Value
	}
	return strings.TrimPrefix(err.Error(), "json: ")
}
