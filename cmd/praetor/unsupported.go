package main

import "strings"

// unsupportedCommands are the commands of Consul that are not here, each with the
// reason or with what to use instead.
var unsupportedCommands = []struct{ names, reason string }{
	{"troubleshoot ports", "'praetor members' shows which agents are reachable; test a single port with a tool such as nc"},
	{"connect,intention,config,troubleshoot,resource", "there is no service mesh here"},
	{"peering,services export,services exported-services", "there is no peering here; 'praetor join -wan' connects datacenters"},
	{"namespace,partition,license", "there are no namespaces, partitions and licences here"},
	{"exec", "agents run no commands for others; 'praetor event' starts one that 'praetor watch -type=event' has named"},
	{"-autocomplete-install,-autocomplete-uninstall", "see 'praetor completion -h'"},
}

// findUnsupported returns the command of Consul that the arguments begin with, and why it
// is not here. If there is none, both are "".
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
