package main

import (
	"context"
	"flag"
	"fmt"
	"runtime/debug"
	"strings"
)

// version is the release.
const version = "0.2.0"

// build is the version that an agent reports to other agents and programs. It
// begins with the version of Consul whose HTTP API this is, because some
// programs require a minimum: Nomad requires 1.8.0 for jobs with services, and
// consul-esm requires 1.4.1.
const build = "1.13.0+praetor." + version

// releaseOf returns the release of Praetor, or else of Consul, from a build tag.
func releaseOf(build string) string {
	build, _, _ = strings.Cut(build, ":") // the revision follows
	if _, release, ok := strings.Cut(build, "+praetor."); ok {
		return release
	}
	return build
}

// protocol is the version of the protocol between agents.
const protocol = 1

var versionCommand = command{
	name:     "version",
	usage:    "[options]",
	synopsis: "print the version",
	about:    `Prints the version, the revision it was built from, and the protocol.`,
	local:    true,
	options: func(fs *flag.FlagSet) action {
		asJSON := formatFlag(fs)
		return func(_ context.Context, c *invocation) error {
			if err := noArguments(c); err != nil {
				return err
			}
			if *asJSON {
				return printJSON(c.stdout, versionInfo{
					Version: build, Release: version, Revision: revision(), RPC: protocolRange{protocol, protocol, protocol},
				})
			}
			fmt.Fprintf(c.stdout, "Praetor v%s\n", version)
			if r := revision(); r != "" {
				fmt.Fprintf(c.stdout, "Revision %s\n", r)
			}
			fmt.Fprintf(c.stdout, "Protocol %d\n", protocol)
			return nil
		}
	},
}

// versionInfo is the version in JSON, with Consul's names.
type versionInfo struct {
	Version    string // as the agent reports it, beginning with the version of Consul's API
	Release    string // Praetor's own version
	Revision   string
	Prerelease string // always ""
	RPC        protocolRange
}

// protocolRange has the supported versions of the protocol. There is only one.
type protocolRange struct{ Default, Min, Max int }

// revision returns the commit from which the program was built, or "".
func revision() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			return s.Value
		}
	}
	return ""
}
