// Command praetor runs an agent or interacts with a running one.
//
//	praetor agent -dev           run a single in-memory agent
//	praetor members              list the members of the cluster
//	praetor kv put greeting hi   write a key
//	praetor kv get greeting      read it
//	praetor help kv get          show a command's help and examples
//
// The commands function lists every command. Most are implemented in a file named after
// the command's first word.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"praetor/internal/lib/spelling"
)

// commands returns all commands, in the order in which help lists them.
func commands() []command {
	return append([]command{
		agentCommand,
		membersCommand, joinCommand, leaveCommand, forceLeaveCommand, eventCommand,
		watchCommand, monitorCommand, maintCommand,
		kvGetCommand, kvPutCommand, kvDeleteCommand, kvExportCommand, kvImportCommand,
		kvTrackCommand, kvHistoryCommand, kvRevertCommand, historyCommand,
		lockCommand,
		sessionListCommand, sessionInfoCommand, sessionCreateCommand, sessionRenewCommand, sessionDestroyCommand,
		servicesRegisterCommand, servicesDeregisterCommand,
		catalogDatacentersCommand, catalogNodesCommand, catalogServicesCommand,
		raftListPeersCommand, raftRemovePeerCommand, raftTransferLeaderCommand, raftRecoverCommand,
		autopilotGetCommand, autopilotSetCommand, autopilotHealthCommand, autopilotStateCommand,
		datacenterListCommand, datacenterAcceptCommand, usageCommand,
		keygenCommand, keyringCommand, rttCommand,
		tlsCACreateCommand, tlsCertCreateCommand, tlsCertCheckCommand,
		snapshotSaveCommand, snapshotRestoreCommand, snapshotInspectCommand,
		statusCommand, infoCommand, debugCommand, reloadCommand, validateCommand, completionCommand(), versionCommand,
	}, aclCommands()...)
}

// groupSynopses holds the synopsis of each command group, keyed by the words that its
// commands share.
var groupSynopses = map[string]string{
	"kv":       "read and write the key/value store",
	"catalog":  "list datacenters, nodes and services",
	"operator": "inspect and manage the servers",
	"session":  "manage the sessions that hold locks",
	"services": "register and deregister services on the agent",
	"snapshot": "back up and restore the cluster's state",

	"acl":                  "manage tokens, policies and roles",
	"acl token":            "manage tokens",
	"acl policy":           "manage policies, which are named sets of rules",
	"acl role":             "manage roles, which are named sets of policies",
	"acl auth-method":      "manage the JWT issuers that login trusts",
	"acl binding-rule":     "manage the permissions that a login grants",
	"acl templated-policy": "show the built-in policy templates",

	"tls":      "create and check certificates",
	"tls ca":   "create a certificate authority",
	"tls cert": "create and check agent and user certificates",

	"operator raft":       "manage the Raft voters and leader",
	"operator datacenter": "manage which cluster owns a datacenter name",
	"operator usage":      "count registered nodes and services",
	"operator autopilot":  "show server health and configure autopilot",
}

// streams are the standard streams of a command.
type streams struct {
	stdin          io.Reader
	stdout, stderr output
}

func newStreams(stdin io.Reader, stdout, stderr io.Writer) streams {
	return streams{stdin, output{stdout}, output{stderr}}
}

// Exit codes, which match Consul's.
const (
	exitOK      = 0
	exitFailed  = 1   // the command failed, or the command line is wrong
	exitUnknown = 127 // the command does not exist
)

func main() {
	os.Exit(run(context.Background(), os.Args[1:], newStreams(os.Stdin, os.Stdout, os.Stderr)))
}

// run runs the command named by args and returns the exit code.
func run(ctx context.Context, args []string, s streams) int {
	switch {
	case len(args) == 0:
		printOverview(s.stderr)
		return exitUnknown
	case isHelp(args[0]) && len(args) > 1: // praetor help kv get
		args = append(slices.Clone(args[1:]), "-h")
	case isHelp(args[0]):
		printOverview(s.stdout)
		return exitOK
	case args[0] == "-v" || args[0] == "-version" || args[0] == "--version":
		args = []string{"version"}
	}
	if cmd, rest, ok := findCommand(args); ok {
		return cmd.run(ctx, rest, s)
	}
	if name, reason := findUnsupported(args); name != "" {
		s.stderr.printf("praetor has no command %q: %s.\n", name, reason)
		return exitUnknown
	}
	// A group name has one or two words. Try the longer name first.
	for words := min(2, len(args)); words > 0; words-- {
		group := strings.Join(args[:words], " ")
		if about, ok := groupSynopses[group]; ok {
			return runGroup(group, args[words:], about, s)
		}
	}
	s.stderr.printf("praetor has no command %q.%s\nRun 'praetor help' for a list of commands.\n",
		args[0], didYouMean(args[0], topLevelNames()))
	return exitUnknown
}

// findCommand returns the command named by the leading arguments, and the remaining
// arguments.
func findCommand(args []string) (cmd command, rest []string, ok bool) {
	for _, cmd := range commands() {
		words := strings.Fields(cmd.name)
		if len(args) >= len(words) && slices.Equal(args[:len(words)], words) {
			return cmd, args[len(words):], true
		}
	}
	return command{}, nil, false
}

// runGroup handles a group name that is not followed by a valid subcommand. It prints
// the group's help or an error, and returns the exit code.
func runGroup(group string, args []string, about string, s streams) int {
	out, code := s.stderr, exitFailed
	members := slices.DeleteFunc(commands(), func(c command) bool { return !strings.HasPrefix(c.name, group+" ") })
	switch {
	case len(args) == 0:
	case isHelp(args[0]):
		out, code = s.stdout, exitOK
	default:
		names := mapToStrings(members, func(c command) string { return c.name[len(group)+1:] })
		out.printf("praetor %s has no command %q.%s\n\n", group, args[0], didYouMean(args[0], names))
		code = exitUnknown
	}
	out.printf("Usage: praetor %s COMMAND [options]\n\n  %s\n\nCommands:\n", group, about)
	for _, c := range members {
		out.printf("  %-29s  %s\n", c.name, c.synopsis)
	}
	out.printf("\nRun 'praetor %s COMMAND -h' for details and an example.\n", group)
	return code
}

func isHelp(arg string) bool {
	return arg == "help" || arg == "-h" || arg == "-help" || arg == "--help"
}

// helpTopics arranges the top-level commands and groups for 'praetor help'.
var helpTopics = []struct {
	title string
	names []string
}{
	{"Run an agent", []string{"agent", "validate", "reload", "leave"}},
	{"Services", []string{"services", "catalog", "maint", "rtt"}},
	{"Keys and coordination", []string{"kv", "lock", "session", "watch", "event"}},
	{"Manage the cluster", []string{"members", "join", "force-leave", "operator", "snapshot"}},
	{"Security", []string{"acl", "login", "logout", "tls", "keygen", "keyring"}},
	{"Troubleshoot", []string{"status", "history", "info", "monitor", "debug"}},
	{"Other", []string{"completion", "version"}},
}

// printOverview prints the text of 'praetor help'.
func printOverview(out output) {
	out.printf("Usage: praetor COMMAND [options]\n\n" +
		"  Service discovery, health checks and a key/value store for a cluster.\n" +
		"  Start with 'praetor agent -dev', which runs a single agent in memory.\n")
	for _, topic := range helpTopics {
		out.printf("\n%s:\n", topic.title)
		for _, name := range topic.names {
			if cmd, _, ok := findCommand([]string{name}); ok {
				out.printf("  %-13s  %s\n", name, cmd.synopsis)
			} else {
				out.printf("  %-13s  %s\n", name+" ...", groupSynopses[name])
			}
		}
	}
	out.printf("\nRun 'praetor COMMAND -h' for subcommands, options and examples.\n")
}

// topLevelNames returns the distinct first words of all commands, which are listed by group.
func topLevelNames() []string {
	return slices.Compact(mapToStrings(commands(), func(c command) string { return strings.Fields(c.name)[0] }))
}

// didYouMean returns a sentence that suggests the name most similar to word, or
// "" if no name is similar.
func didYouMean(word string, names []string) string {
	if best := spelling.Nearest(word, names, nil); best != "" {
		return fmt.Sprintf(" Did you mean %q?", best)
	}
	return ""
}

// unsupportedCommands lists the Consul commands that Praetor does not implement, each
// with the reason or an alternative.
var unsupportedCommands = []struct{ names, reason string }{
	{"troubleshoot ports", "'praetor members' shows which agents are reachable; test a single port with a tool such as nc"},
	{"connect,intention,config,troubleshoot,resource", "there is no service mesh"},
	{"peering,services export,services exported-services",
		"cluster peering is not supported; use 'praetor join -wan' to connect datacenters"},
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
