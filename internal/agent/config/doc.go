// Package config reads the agent's configuration from flags and JSON files.
// Both have Consul's names. Load merges them with the defaults into one
// [Config]:
//
//	c, warnings, err := config.Load(os.Args[2:], config.OS())
//
//	defaults  <-  -dev  <-  files, in the order given  <-  flags  <-  -hcl
//
// A later source overrides an earlier one. Lists (retry_join, recursors,
// services, checks) are appended.
//
// Every key is one line of a table (keys.go and definitions.go), with its name
// and a setting that stores its value. The tables are the whole schema, which
// [Keys] lists for the manual. An
// unknown key is an error, which suggests the most similar one. A key of Consul
// that has no effect here (unsupported.go) is a warning. Every message shows
// the place in the file:
//
//	web.json:4:17: service.check.interval: expected a duration such as "30s" or "5m", found "30 sec"
//	    "interval": "30 sec"
//	                ^
//
// Services and checks have the same form as in Consul:
//
//	{"service": {"name": "web", "port": 80,
//	             "check": {"script": "curl localhost:80 >/dev/null 2>&1", "interval": "30s"}}}
//
// and become the definitions of package local.
//
// # Invariants
//
//   - Load depends only on its arguments and the [Environment].
//   - A Config is complete: no other code needs a default.
//   - If a setting has no effect, there is a warning.
//   - No message contains the encryption key.
//   - A file has at most 8 MiB and 32 nested levels. No input causes a panic.
//
// Source: Consul's public documentation of its agent's configuration.
package config
