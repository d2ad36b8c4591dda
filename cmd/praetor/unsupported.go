package main

import "strings"

// unsupportedCommands lists the Consul commands that Praetor does not implement, each
// with the reason or an alternative.
var unsupportedCommands = []struct{ names, reason string }{
	{"troubleshoot ports", "'praetor members' shows which agents are reachable; test a single port with a tool such as nc"},
	{"connect,intention,config,troubleshoot,resource", "there is no service mesh"},
	{"peering,services export,services exported-services", "cluster peering is not supported; use 'praetor join -wan' to connect datacenters"},
	{"namespace,partition,license", "there are no namespaces, admin partitions or licenses"},
	{"exec", "agents do not run remote commands; set up a handler with 'praetor watch -type=event' and trigger it with 'praetor event'"},
	{"-autocomplete-install,-autocomplete-uninstall", "see 'praetor completion -h'"},
}

// findUnsupported returns the unsupported Consul command that args starts with, and the
// reason. It returns empty strings if there is no match.
func findUnsupported(args []string) (name, reason string) {
	line := strings.Join(args, " ") + " "
	for _, c := range unsupportedCommands {
		for name := range strings.SplitSeq(c.names, ",") {
			if strings.HasPrefix(line, name+" ") {
				return name, c.reason
			}
		}
	}
	return "", ""
}
