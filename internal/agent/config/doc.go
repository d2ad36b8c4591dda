// Package config reads the agent's configuration from flags and JSON files, using
// Consul's names for both. Load merges them with the defaults into one [Config]:
//
//	c, warnings, err := config.Load(os.Args[2:], config.OS())
//
//	defaults  <-  -dev  <-  files, in the order given  <-  flags  <-  -hcl
//
// A later source overrides an earlier one. Lists (retry_join, recursors,
// services, checks) are appended.
//
// Each key is one entry in a table (keys.go and definitionkeys.go) that maps its name
// to a setting, which decodes and stores the value. The tables form the complete
// schema, and [Keys] lists them for the manual. An unknown key is an error that
// suggests the most similar known key. A Consul key that has no effect in Praetor
// (unsupported.go) produces a warning. Every message shows the position in the file:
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
// They are converted to the definition types of package localcatalog.
//
// # Invariants
//
//   - Load depends only on its arguments and the [Environment].
//   - A Config is complete: no other code needs to apply defaults.
//   - A setting that has no effect produces a warning.
//   - No message contains the encryption key.
//   - A file is limited to 8 MiB and 32 nesting levels. No input causes a panic.
//
// Source: Consul's public agent configuration reference.
package config
