package lab

import (
	"embed"
	"fmt"
	"path/filepath"
	"strings"

	"praetor/internal/lib/spelling"
)

// A lab is one exercise.
type lab struct {
	name        string
	description string
	chapters    string   // chapters of the docs to read first
	pkg         string   // the package that contains the functions; also the focus of the random runs
	scripts     []string // the package's scripts that test the lab's rules one by one
	scenarios   []string
}

var labs = []lab{
	{
		name: "elections", description: "campaign, vote, and count the votes", chapters: "chapter 4", pkg: "raft",
		scripts:   []string{"rules_vote", "rules_campaign"},
		scenarios: []string{"first-run", "split-vote", "shorter-log-loses", "disruptive-server"},
	},
	{
		name: "log", description: "make the logs agree, and commit", chapters: "chapters 5 and 7", pkg: "raft",
		scripts:   []string{"rules_append", "rules_commit", "rules_back_up"},
		scenarios: []string{"first-run", "minority", "conflicting-tail", "figure-8"},
	},
	{
		name: "persistence", description: "persist state before responding", chapters: "chapter 6", pkg: "raft",
		scripts:   []string{"rules_persist", "rules_persist_truncate"},
		scenarios: []string{"vote-survives-crash", "slow-disk", "crash-on-election", "all-restart-under-load"},
	},
	{
		name: "snapshots", description: "compact the log, and install a snapshot", chapters: "chapter 8", pkg: "raft",
		scripts:   []string{"rules_compact", "rules_snapshot_receive", "rules_snapshot_send"},
		scenarios: []string{"snapshot", "duplicate-chunk", "snapshot-interrupted", "second-snapshot"},
	},
	{
		name: "gossip", description: "suspect, refute, and spread updates", chapters: "chapters 11 to 14", pkg: "swim",
		scripts: []string{
			"rules_updates", "rules_retransmit", "rules_refute", "rules_confirm", "rules_relay", "rules_failed_probe",
		},
		scenarios: []string{"indirect-probe", "refuted-suspicion", "gossip-spreads", "gossip-loss"},
	},
}

//go:embed *.go.txt *.hints.txt
var stubFiles embed.FS

// text returns the lab's file with the given suffix, or "" if it has none. The package
// comment lists the files.
func (l lab) text(suffix string) string {
	data, _ := stubFiles.ReadFile(l.name + suffix)
	return strings.ReplaceAll(string(data), "\r\n", "\n") // Git may add CRs on Windows
}

// file returns the path of the reader's file in a copy of the module.
func (l lab) file(dir string) string { return filepath.Join(dir, l.pkg, "lab.go") }

// findLab returns the lab with the given name.
func findLab(name string) (lab, error) {
	names := []string{wholeRaft}
	for _, l := range labs {
		if l.name == name {
			return l, nil
		}
		names = append(names, l.name)
	}
	return lab{}, fmt.Errorf("unknown lab %q%s\nrun \"sim lab\" for a list",
		name, spelling.DidYouMean(name, names, nil))
}
