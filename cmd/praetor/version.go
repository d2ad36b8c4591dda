package main

import (
	"context"
	"flag"
	"fmt"
	"runtime/debug"
	"strings"
)

// version is Praetor's release number.
const version = "0.2.0"

// buildVersion is the version that an agent reports to other agents and programs. It
// starts with the version of the Consul HTTP API that Praetor implements, because some
// programs require a minimum: Nomad requires 1.8.0 for jobs with services, and
// consul-esm requires 1.4.1.
const buildVersion = "1.13.0+praetor." + version

// releaseOf returns the Praetor release in a member's build tag, or the Consul version
// if the tag has none.
func releaseOf(build string) string {
	build, _, _ = strings.Cut(build, ":") // drop the revision
	if _, release, ok := strings.Cut(build, "+praetor."); ok {
		return release
	}
	return build
}

// protocolVersion is the version of the protocol between agents.
const protocolVersion = 1

var versionCommand = command{
	name:     "version",
	usage:    "[options]",
	synopsis: "print the version",
	about:    `Prints the version, the source revision and the protocol version.`,
	local:    true,
	options: func(fs *flag.FlagSet) action {
		asJSON := formatFlag(fs)
		return func(_ context.Context, c *invocation) error {
			if err := noArguments(c); err != nil {
				return err
			}
			if *asJSON {
				return printJSON(c.stdout, versionInfo{
					Version: buildVersion, Release: version, Revision: revision(), RPC: protocolRange{protocolVersion, protocolVersion, protocolVersion},
				})
			}
			fmt.Fprintf(c.stdout, "Praetor v%s\n", version)
			if r := revision(); r != "" {
				fmt.Fprintf(c.stdout, "Revision %s\n", r)
			}
			fmt.Fprintf(c.stdout, "Protocol %d\n", protocolVersion)
			return nil
		}
	},
}

// versionInfo is the JSON output of the version command. Its field names match
// Consul's.
type versionInfo struct {
	Version    string // as reported by the agent, starting with the Consul API version
	Release    string // Praetor's own version
	Revision   string
	Prerelease string // always ""
	RPC        protocolRange
}

// protocolRange is the range of supported protocol versions. Only one version exists.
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
