package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"praetor/internal/datadir"
)

var loginCommand = command{
	name:     "login",
	synopsis: "exchange a JWT for a token",
	about: `
Presents a bearer token, such as a JWT, to an auth method, and writes the
secret of the resulting ACL token to a file that only its owner can read.

    $ praetor login -method=ci -bearer-token-file=jwt -token-sink-file=token
    $ praetor kv get -token-file=token app/config`,
	options: func(fs *flag.FlagSet) action {
		var o loginOptions
		fs.StringVar(&o.method, "method", "", "`name` of the auth method")
		fs.StringVar(&o.bearerFile, "bearer-token-file", "", "`file` containing the bearer token")
		fs.StringVar(&o.sinkFile, "token-sink-file", "", "`file` to write the new token's secret to")
		fs.Var(&o.meta, "meta", "`KEY=VALUE` to add to the token's description; may be repeated")
		fs.String("type", "", "")
		return o.login
	},
}

type loginOptions struct {
	method, bearerFile, sinkFile string
	meta                         keyValueFlag
}

func (o *loginOptions) login(ctx context.Context, c *invocation) error {
	if o.method == "" || o.bearerFile == "" || o.sinkFile == "" {
		return usageError("-method, -bearer-token-file and -token-sink-file are required")
	}
	c.warnIgnored("because the auth method determines the type", "type")
	bearer, err := readSecret(c, "@"+o.bearerFile)
	if err != nil {
		return fmt.Errorf("-bearer-token-file: %w", err)
	}
	if info, err := os.Lstat(o.sinkFile); err == nil && !info.Mode().IsRegular() {
		return errors.New("-token-sink-file: the path exists and is not a regular file")
	}
	// Create the file first, to avoid issuing a token that cannot be saved.
	f, err := os.CreateTemp(filepath.Dir(o.sinkFile), ".token-")
	if err != nil {
		return fmt.Errorf("-token-sink-file: %w", err)
	}
	defer os.Remove(f.Name())
	defer f.Close()
	t, err := c.client.ACL.Login(ctx, o.method, bearer, o.meta)
	if err != nil {
		return err
	}
	_, err = f.WriteString(t.SecretID)
	if err := cmp.Or(err, f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("-token-sink-file: %w", err)
	}
	if err := os.Rename(f.Name(), o.sinkFile); err != nil {
		return err
	}
	return datadir.SyncParent(o.sinkFile)
}

var logoutCommand = command{
	name:     "logout",
	synopsis: "delete a token created by login",
	about: `
Deletes the token that this command authenticates with. The token must have
been created by 'praetor login'.

    $ praetor logout -token-file=token`,
	action: func(ctx context.Context, c *invocation) error {
		if c.tokenOrigin == "" { // otherwise the agent would use its default token
			return usageError("-token or -token-file is required")
		}
		return c.client.ACL.Logout(ctx)
	},
}
