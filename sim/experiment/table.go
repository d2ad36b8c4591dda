package experiment

import (
	"io"
)

// A table is an experiment, usually one that reproduces a published table.
type table struct {
	Name, Title string
	Trials      int // trials per row, or another unit that the table defines
	Write       func(w io.Writer, trials int)
}

// Tables lists all tables in display order.
var Tables = []table{
	{"raft-election", "Raft election times, compared with the paper and the thesis", 1000, raftElection},
	{"vivaldi", "accuracy of network coordinates, compared with Serf's bounds", 1000, vivaldi},
	{"swim-detection", "SWIM failure detection time, compared with the paper", 1000, swimDetection},
	{"swim-false-positives", "SWIM false positives under message loss, compared with the paper",
		10000, swimFalsePositives},
	{"lifeguard", "false positives when members are slow, compared with the Lifeguard paper", 1, lifeguard},
	{"mass-failure", "detection time when many members fail at once", 50, massFailure},
	{"swim-load", "SWIM network load, dissemination time, and survivors under loss", 50, swimLoad},
}
