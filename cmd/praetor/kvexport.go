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

	"praetor/internal/lib/textfile"
	"praetor/kv"
)

// exportEntry is a key in the JSON of kv export, which has Consul's format.
type exportEntry struct {
	Key   string `json:"key"`
	Flags uint64 `json:"flags"`
	Value []byte `json:"value"` // base64 in JSON
}

var kvExportCommand = command{
	name:     "kv export",
	usage:    "[options] [PREFIX]",
	synopsis: "print keys with their values as JSON",
	about: `
Prints all keys that begin with the prefix, with values and flags, in the
JSON that 'kv import' reads. Indexes and locks are not part of it.

    $ praetor kv export redis/ > redis.json`,
	options: func(fs *flag.FlagSet) action {
		stale := staleFlag(fs)
		return func(ctx context.Context, c *invocation) error {
			prefix, err := keyArgument(c.args, true)
			if err != nil {
				return err
			}
			entries, _, err := c.client.KV.List(ctx, prefix, readOptions(*stale))
			if err != nil {
				return err
			}
			out := make([]exportEntry, len(entries))
			for i, e := range entries {
				out[i] = exportEntry{e.Key, e.Flags, append([]byte{}, e.Value...)}
			}
			b, err := json.MarshalIndent(out, "", "\t")
			fmt.Fprintf(c.stdout, "%s\n", b)
			return err
		}
	},
}

var kvImportCommand = command{
	name:     "kv import",
	usage:    "[options] DATA",
	synopsis: "write the keys of an export",
	about: `
Writes keys as 'kv export' prints them: from a file (@FILE), from what comes
in (-), or from the argument itself. Keys that are not in it stay. Several
exports may follow one another.

    $ praetor kv import @redis.json
    Imported: redis/config/connections
    Imported: redis/config/memory`,
	options: func(fs *flag.FlagSet) action {
		prefix := fs.String("prefix", "", "put this `text` before each key")
		return func(ctx context.Context, c *invocation) error { return kvImport(ctx, c, *prefix) }
	},
}

func kvImport(ctx context.Context, c *invocation, prefix string) error {
	if len(c.args) != 1 {
		return usageError(fmt.Sprintf("one argument is expected, got %d: @FILE, - or the JSON", len(c.args)))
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
		return usageError(fmt.Sprintf("the argument is the JSON itself; to read the file, write @%s", c.args[0]))
	}
	keys, err := readExports(in, prefix) // nothing is written if one key is wrong
	if err != nil {
		return fmt.Errorf("nothing is imported: %w", err)
	}
	for i, k := range keys {
		if err := c.client.KV.Put(ctx, k.Key, *k.Value, k.Flags); err != nil {
			return withProgress(i, len(keys), fmt.Errorf("key %s: %w", k.Key, err))
		}
		fmt.Fprintf(c.stdout, "Imported: %s\n", k.Key)
	}
	return nil
}

// withProgress adds to an error how much was done before.
func withProgress(done, total int, err error) error {
	if total == 1 {
		return err
	}
	return fmt.Errorf("%w; %d of %d are done", err, done, total)
}

// importEntry is a key to import. It comes from an export, or from an answer of
// /v1/kv/, of which the other fields are ignored.
type importEntry struct {
	Key   string
	Flags uint64
	Value *[]byte // nil if the JSON has none or null

	LockIndex, CreateIndex, ModifyIndex uint64
	Session, Namespace, Partition       string
}

// readExports reads lists of keys, and adds the prefix to each key.
func readExports(in io.Reader, prefix string) (keys []importEntry, err error) {
	text, err := io.ReadAll(in)
	if err == nil {
		text, err = textfile.UTF8(text)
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
			k, err := readKey(entry, prefix)
			if err != nil {
				return nil, fmt.Errorf("key %d: %w", len(keys)+1, err)
			}
			keys = append(keys, k)
		}
	}
}

// floatFlags matches flags such as 3.0, as spreadsheets write them. Larger numbers
// have lost digits there, and are refused.
var floatFlags = regexp.MustCompile(`(?i)([{,]\s*"flags"\s*:\s*\d{1,15})\.0+(\s*[,}])`)

func readKey(entry []byte, prefix string) (k importEntry, err error) {
	dec := json.NewDecoder(bytes.NewReader(floatFlags.ReplaceAll(entry, []byte("$1$2"))))
	dec.DisallowUnknownFields()
	switch err := dec.Decode(&k); {
	case err != nil:
		return k, errors.New(describeJSONError(err))
	case k.Key == "":
		return k, errors.New("it has no key")
	case k.Value == nil && k.ModifyIndex > 0: // the API returns null for an empty value
		k.Value = new([]byte)
	case k.Value == nil:
		return k, fmt.Errorf(`%q has no value; that of an empty key is ""`, k.Key)
	case len(*k.Value) > kv.MaxValue:
		return k, fmt.Errorf("%q has %d bytes, at most %d are taken", k.Key, len(*k.Value), kv.MaxValue)
	}
	k.Key = prefix + k.Key
	return k, kv.ValidateKey(k.Key)
}

// describeJSONError describes an error of the JSON decoder.
func describeJSONError(err error) string {
	var typeErr *json.UnmarshalTypeError
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the text ends"
	case errors.As(err, &typeErr) && typeErr.Field != "":
		return fmt.Sprintf("%s: found %s", strings.ToLower(typeErr.Field), typeErr.Value)
	case errors.As(err, &typeErr):
		return "found " + typeErr.Value
	}
	return strings.TrimPrefix(err.Error(), "json: ")
}
