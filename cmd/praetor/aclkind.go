package main

import (
	"context"
	"flag"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"praetor/api/client"
)

// aclKind describes one kind of object of access control. The commands create,
// read, update, delete and list are made from it.
type aclKind[T any] struct {
	word    string // of its commands, such as "auth-method"
	table   func(client.ACL) client.ACLTable[T]
	id      func(*T) string
	idFlag  string            // the option for that ID
	hasName bool              // -name finds one, too
	aliases map[string]string // words that stand for IDs
	filters map[string]string // options of list, with their parameters

	// edit declares the options that set fields.
	edit func(fs *flag.FlagSet, update bool) edit[T]
	// reset returns what is left of an object with -no-merge. If it is nil, there
	// is no such option.
	reset  func(*T) *T
	format func(v *T, meta bool) *textBlock

	aboutCreate, aboutUpdate string
	example                  string // options that name one
}

// edit changes the fields for which options are given.
type edit[T any] func(context.Context, *invocation, *T) error

func (k aclKind[T]) commands() []command {
	return []command{k.create(), k.read(), k.update(), k.delete(), k.list()}
}

func (k aclKind[T]) noun() string { return strings.ReplaceAll(k.word, "-", " ") }

func (k aclKind[T]) command(verb, about string, options func(*flag.FlagSet) action) command {
	count := " one "
	if verb == "list" {
		count = " every "
	}
	return command{name: "acl " + k.word + " " + verb, usage: "[options]", synopsis: verb + count + k.noun(), about: about, options: onlyOptions(options)}
}

// onlyOptions makes a command refuse arguments. The options after one would be
// ignored, and one of them may limit a right.
func onlyOptions(options func(*flag.FlagSet) action) func(*flag.FlagSet) action {
	return func(fs *flag.FlagSet) action {
		do := options(fs)
		return func(ctx context.Context, c *invocation) error {
			if len(c.args) > 0 {
				return usageError("it takes only options, and no arguments")
			}
			return do(ctx, c)
		}
	}
}

func (k aclKind[T]) create() command {
	return k.command("create", k.aboutCreate, func(fs *flag.FlagSet) action {
		change, out := k.edit(fs, false), k.printer(fs)
		return func(ctx context.Context, c *invocation) error {
			v := new(T)
			if err := change(ctx, c, v); err != nil {
				return err
			}
			v, warnings, err := k.table(c.client.ACL).Create(ctx, v)
			return out.printResult(c, v, warnings, err)
		}
	})
}

func (k aclKind[T]) read() command {
	about := fmt.Sprintf("Prints one %s.\n\n    $ praetor acl %s read %s", k.noun(), k.word, k.example)
	return k.command("read", about, func(fs *flag.FlagSet) action {
		find, out := k.finder(fs), k.printer(fs)
		return func(ctx context.Context, c *invocation) error {
			v, err := find(ctx, c, staleOption(fs))
			return out.printResult(c, v, nil, err)
		}
	})
}

func (k aclKind[T]) update() command {
	return k.command("update", k.aboutUpdate, func(fs *flag.FlagSet) action {
		find, change, out, replace := k.finder(fs), k.edit(fs, true), k.printer(fs), false
		if k.reset != nil {
			fs.BoolVar(&replace, "no-merge", false, "clear what the options do not give")
		}
		return func(ctx context.Context, c *invocation) error {
			v, err := find(ctx, c, client.QueryOptions{})
			if err != nil {
				return err
			}
			id := k.id(v)
			if replace {
				v = k.reset(v)
			}
			if err := change(ctx, c, v); err != nil {
				return err
			}
			v, warnings, err := k.table(c.client.ACL).Update(ctx, id, v)
			return out.printResult(c, v, warnings, err)
		}
	})
}

func (k aclKind[T]) delete() command {
	about := fmt.Sprintf("Deletes one %s. This cannot be undone.\n\n    $ praetor acl %s delete %s", k.noun(), k.word, k.example)
	return k.command("delete", about, func(fs *flag.FlagSet) action {
		find := k.finder(fs)
		return func(ctx context.Context, c *invocation) error {
			v, err := find(ctx, c, client.QueryOptions{})
			if err != nil {
				return err
			}
			if err := k.table(c.client.ACL).Delete(ctx, k.id(v)); err != nil {
				return err
			}
			fmt.Fprintf(c.stdout, "%s%s %q deleted successfully\n", strings.ToUpper(k.noun()[:1]), k.noun()[1:], k.id(v))
			return nil
		}
	})
}

func (k aclKind[T]) list() command {
	about := fmt.Sprintf("Prints every %s.\n\n    $ praetor acl %s list", k.noun(), k.word)
	return k.command("list", about, func(fs *flag.FlagSet) action {
		out, filters := k.printer(fs), url.Values{}
		for option, parameter := range k.filters {
			fs.Func(option, "only those of this `"+option+"`", func(s string) error { filters.Set(parameter, s); return nil })
		}
		return func(ctx context.Context, c *invocation) error {
			all, _, err := k.table(c.client.ACL).List(ctx, filters, staleOption(fs))
			if err != nil {
				return err
			}
			return out.printList(c, all)
		}
	})
}

// finder declares the options that name an object, and returns the function
// that reads it.
func (k aclKind[T]) finder(fs *flag.FlagSet) func(context.Context, *invocation, client.QueryOptions) (*T, error) {
	var id, name string
	required, usage := "-"+k.idFlag, "its `ID`, or a beginning that no other has"
	if k.idFlag == "name" {
		usage = "its `name`"
	}
	fs.StringVar(&id, k.idFlag, "", usage)
	if k.idFlag == "accessor-id" {
		fs.StringVar(&id, "id", "", "") // the older spelling
	}
	if k.hasName {
		fs.StringVar(&name, "name", "", "its `name`")
		required += " or -name"
	}
	return func(ctx context.Context, c *invocation, o client.QueryOptions) (v *T, err error) {
		switch {
		case id != "":
			if id, err = k.resolveID(ctx, c, id, o); err == nil {
				v, _, err = k.table(c.client.ACL).Get(ctx, id, o)
			}
		case name != "":
			v, _, err = k.table(c.client.ACL).Named(ctx, name, o)
		default:
			err = usageError(required + " is needed")
		}
		return v, err
	}
}

var uuidPattern = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// resolveID returns the only ID that begins with prefix.
func (k aclKind[T]) resolveID(ctx context.Context, c *invocation, prefix string, o client.QueryOptions) (string, error) {
	switch {
	case k.aliases[prefix] != "":
		return k.aliases[prefix], nil
	case k.idFlag == "name" || uuidPattern.MatchString(prefix):
		return prefix, nil
	}
	all, _, err := k.table(c.client.ACL).List(ctx, nil, o)
	if err != nil {
		return "", err
	}
	var found []string
	for _, v := range all {
		if strings.HasPrefix(strings.ToLower(k.id(&v)), strings.ToLower(prefix)) {
			found = append(found, k.id(&v))
		}
	}
	switch len(found) {
	case 0:
		return "", fmt.Errorf("no %s has an ID that begins with %q", k.noun(), prefix)
	case 1:
		return found[0], nil
	}
	return "", fmt.Errorf("more than one %s has an ID that begins with %q: %s, %s", k.noun(), prefix, found[0], found[1])
}

func staleOption(fs *flag.FlagSet) client.QueryOptions {
	return readOptions(fs.Lookup("stale").Value.String() == "true")
}

// copySetFlags copies the value of each option that is given into its field.
func copySetFlags(fs *flag.FlagSet, fields map[string]*string) {
	fs.Visit(func(f *flag.Flag) {
		if field := fields[f.Name]; field != nil {
			*field = f.Value.String()
		}
	})
}

// nameFlags declares -description, and -name unless finder has.
func nameFlags(fs *flag.FlagSet) {
	if fs.Lookup("name") == nil {
		fs.String("name", "", "its `name`")
	}
	fs.String("description", "", "a `text` for people")
}
