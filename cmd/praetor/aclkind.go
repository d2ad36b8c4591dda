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

// An aclFilter is a flag of a list command that sets a query parameter.
type aclFilter struct{ flag, parameter, usage string }

// aclKind describes one kind of ACL object. The create, read, update, delete and list
// commands are generated from it.
type aclKind[T any] struct {
	subcommand string // subcommand name, such as "auth-method"
	table      func(client.ACL) client.ACLTable[T]
	id         func(*T) string
	idFlag     string            // name of the flag that takes the ID
	hasName    bool              // objects can also be looked up with -name
	aliases    map[string]string // well-known names, mapped to IDs
	filters    []aclFilter       // flags of the list command

	// edit defines the flags that set the object's fields. update is true for the
	// update command and false for create.
	edit func(fs *flag.FlagSet, update bool) editFunc[T]
	// reset returns an object with only the fields that -no-merge preserves. If reset
	// is nil, there is no -no-merge flag.
	reset  func(*T) *T
	format func(v *T, meta bool) *textBlock

	aboutCreate, aboutUpdate string // help texts
	example                  string // example flags that identify an object
}

// An editFunc sets the fields of an object from the flags on the command line.
type editFunc[T any] func(context.Context, *invocation, *T) error

func (k aclKind[T]) commands() []command {
	return []command{k.create(), k.read(), k.update(), k.delete(), k.list()}
}

func (k aclKind[T]) noun() string { return strings.ReplaceAll(k.subcommand, "-", " ") }

func (k aclKind[T]) command(verb, about string, options func(*flag.FlagSet) action) command {
	article := " a "
	switch {
	case verb == "list":
		article = " every "
	case k.subcommand == "auth-method":
		article = " an "
	}
	return command{
		name: "acl " + k.subcommand + " " + verb, synopsis: verb + article + k.noun(), about: about, options: options,
		json: verb != "delete", stale: verb == "read" || verb == "list",
	}
}

func (k aclKind[T]) create() command {
	return k.command("create", k.aboutCreate, func(fs *flag.FlagSet) action {
		applyFlags, out := k.edit(fs, false), k.printer(fs)
		return func(ctx context.Context, c *invocation) error {
			v := new(T)
			if err := applyFlags(ctx, c, v); err != nil {
				return err
			}
			v, warnings, err := k.table(c.client.ACL).Create(ctx, v)
			return out.printResult(c, v, warnings, err)
		}
	})
}

func (k aclKind[T]) read() command {
	about := fmt.Sprintf("Prints one %s.\n\n    $ praetor acl %s read %s", k.noun(), k.subcommand, k.example)
	return k.command("read", about, func(fs *flag.FlagSet) action {
		find, out := k.finder(fs, false), k.printer(fs)
		return func(ctx context.Context, c *invocation) error {
			v, err := find(ctx, c)
			return out.printResult(c, v, nil, err)
		}
	})
}

func (k aclKind[T]) update() command {
	return k.command("update", k.aboutUpdate, func(fs *flag.FlagSet) action {
		find, applyFlags, out, replace := k.finder(fs, true), k.edit(fs, true), k.printer(fs), false
		if k.reset != nil {
			fs.BoolVar(&replace, "no-merge", false, "clear the fields that are not specified")
		}
		return func(ctx context.Context, c *invocation) error {
			v, err := find(ctx, c)
			if err != nil {
				return err
			}
			id := k.id(v)
			if replace {
				v = k.reset(v)
			}
			if err := applyFlags(ctx, c, v); err != nil {
				return err
			}
			v, warnings, err := k.table(c.client.ACL).Update(ctx, id, v)
			return out.printResult(c, v, warnings, err)
		}
	})
}

func (k aclKind[T]) delete() command {
	about := fmt.Sprintf("Deletes one %s. This cannot be undone.\n\n    $ praetor acl %s delete %s",
		k.noun(), k.subcommand, k.example)
	return k.command("delete", about, func(fs *flag.FlagSet) action {
		find := k.finder(fs, false)
		return func(ctx context.Context, c *invocation) error {
			v, err := find(ctx, c)
			if err != nil {
				return err
			}
			err = k.table(c.client.ACL).Delete(ctx, k.id(v))
			noun := strings.ToUpper(k.noun()[:1]) + k.noun()[1:]
			return c.confirm(err, "%s %q deleted successfully\n", noun, k.id(v))
		}
	})
}

func (k aclKind[T]) list() command {
	about := fmt.Sprintf("Prints every %s.\n\n    $ praetor acl %s list", k.noun(), k.subcommand)
	return k.command("list", about, func(fs *flag.FlagSet) action {
		out, filters := k.printer(fs), url.Values{}
		for _, f := range k.filters {
			fs.Func(f.flag, f.usage, func(s string) error { filters.Set(f.parameter, s); return nil })
		}
		return func(ctx context.Context, c *invocation) error {
			all, _, err := k.table(c.client.ACL).List(ctx, filters, client.QueryOptions{})
			return c.show(all, err, func() { out.printList(c.stdout, all) })
		}
	})
}

// finder defines the flags that identify an object, and returns a function that fetches
// the object. If canRename is true, -name together with -id is the object's new name.
// Otherwise both must identify the same object.
func (k aclKind[T]) finder(fs *flag.FlagSet, canRename bool) func(context.Context, *invocation) (*T, error) {
	var id, name string
	required, usage := "-"+k.idFlag, "`ID` or unique ID prefix of the "+k.noun()
	if k.idFlag == "name" {
		usage = "`name` of the " + k.noun()
	}
	fs.StringVar(&id, k.idFlag, "", usage)
	if k.idFlag == "accessor-id" {
		fs.StringVar(&id, "id", "", "") // legacy spelling
	}
	if k.hasName {
		fs.StringVar(&name, "name", "", "`name` of the "+k.noun())
		required += " or -name"
	}
	return func(ctx context.Context, c *invocation) (v *T, err error) {
		if id != "" {
			if id, err = k.resolveID(ctx, c, id); err != nil {
				return nil, err
			}
		}
		switch {
		case id != "" && (name == "" || canRename):
			v, _, err = k.table(c.client.ACL).Get(ctx, id, client.QueryOptions{})
		case name != "":
			v, _, err = k.table(c.client.ACL).Named(ctx, name, client.QueryOptions{})
			if err == nil && id != "" && !strings.EqualFold(k.id(v), id) {
				return nil, usageError(fmt.Sprintf("-id and -name do not identify the same %s", k.noun()))
			}
		default:
			err = usageError(required + " is required")
		}
		return v, err
	}
}

var uuidPattern = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// resolveID expands an alias or a unique ID prefix to a full ID.
func (k aclKind[T]) resolveID(ctx context.Context, c *invocation, prefix string) (string, error) {
	switch {
	case k.aliases[prefix] != "":
		return k.aliases[prefix], nil
	case k.idFlag == "name" || uuidPattern.MatchString(prefix):
		return prefix, nil
	}
	all, _, err := k.table(c.client.ACL).List(ctx, nil, client.QueryOptions{})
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
		return "", fmt.Errorf("no %s matches the ID prefix %q", k.noun(), prefix)
	case 1:
		return found[0], nil
	}
	return "", fmt.Errorf("more than one %s matches the ID prefix %q: %s, %s", k.noun(), prefix, found[0], found[1])
}

// copySetFlags copies the value of each flag that was set into its field.
func copySetFlags(fs *flag.FlagSet, fields map[string]*string) {
	fs.Visit(func(f *flag.Flag) {
		if field := fields[f.Name]; field != nil {
			*field = f.Value.String()
		}
	})
}

// nameFlags defines -description, and -name unless finder already defined it.
func nameFlags(fs *flag.FlagSet) {
	if fs.Lookup("name") == nil {
		fs.String("name", "", "unique `name`")
	}
	fs.String("description", "", "human-readable description `text`")
}
