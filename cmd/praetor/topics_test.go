package main

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestHelpListsEveryCommandOnce(t *testing.T) {
	var got []string
	for _, topic := range helpTopics {
		got = append(got, topic.names...)
	}
	want := topLevelNames()
	slices.Sort(got)
	slices.Sort(want)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("commands in the help topics (-want +got):\n%s", diff)
	}
}
