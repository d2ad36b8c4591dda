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
		method := fs.String("method", "", "`name` of the auth method")
		bearerFile := fs.String("bearer-token-file", "", "`file` containing the bearer token")
		sinkFile := fs.String("token-sink-file", "", "`file` to write the new token's secret to")
		var meta keyValueFlag
		fs.Var(&meta, "meta", "`KEY=VALUE` to add to the token's description; may be repeated")
		fs.String("type", "", "")
		return func(ctx context.Context, c *invocation) error {
			if *method == "" || *bearerFile == "" || *sinkFile == "" {
				return usageError("-method, -bearer-token-file and -token-sink-file are required")
			}
			c.warnIgnored("because the auth method determines the type", "type")
			bearer, err := readSecret(c, "@"+*bearerFile)
			if err != nil {
				return fmt.Errorf("-bearer-token-file: %w", err)
			}
			if info, err := os.Lstat(*sinkFile); err == nil && !info.Mode().IsRegular() {
				return errors.New("-token-sink-file: the path exists and is not a regular file")
			}
			// Create the file first, to avoid issuing a token that cannot be saved.
			f, err := os.CreateTemp(filepath.Dir(*sinkFile), ".token-")
			if err != nil {
				return fmt.Errorf("-token-sink-file: %w", err)
			}
			defer os.Remove(f.Name())
			defer f.Close()
			t, err := c.client.ACL.Login(ctx, *method, bearer, meta)
			if err != nil {
				return err
			}
			_, err = f.WriteString(t.SecretID)
			if err := cmp.Or(err, f.Sync(), f.Close()); err != nil {
				return fmt.Errorf("-token-sink-file: %w", err)
			}
			if err := os.Rename(f.Name(), *sinkFile); err != nil {
				return err
			}
			return datadir.SyncParent(*sinkFile)
		}
	},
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
