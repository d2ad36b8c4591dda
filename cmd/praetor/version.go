package main

import (
	"context"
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
	synopsis: "print the version",
	json:     true,
	about:    `Prints the version, the source revision and the protocol version.`,
	local:    true,
	action: func(_ context.Context, c *invocation) error {
		if c.json {
			return c.stdout.json(versionInfo{
				Version: buildVersion, Release: version, Revision: revision(),
				RPC: protocolRange{protocolVersion, protocolVersion, protocolVersion},
			})
		}
		c.stdout.printf("Praetor v%s\n", version)
		if r := revision(); r != "" {
			c.stdout.printf("Revision %s\n", r)
		}
		c.stdout.printf("Protocol %d\n", protocolVersion)
		return nil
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
