package kv

import (
	"math"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRecordRoundTrip(t *testing.T) {
	for _, want := range []Entry{
		{Key: "empty"},
		{Key: "small", Value: []byte("v"), Flags: 1, LockIndex: 2, Session: "s", CreateIndex: 3, ModifyIndex: 4},
		{
			Key: "large", Value: make([]byte, 300), Flags: math.MaxUint64, LockIndex: math.MaxUint64 - 1,
			Session: strings.Repeat("s", MaxSessionID), CreateIndex: math.MaxUint64 - 2, ModifyIndex: math.MaxUint64 - 3,
		},
	} {
		r := newRecord(&want)
		got := r.entry(want.Key)
		if d := cmp.Diff(want, got); d != "" || r.modifyIndex() != want.ModifyIndex {
			t.Errorf("%s: modifyIndex() = %d; entry -want +got:\n%s", want.Key, r.modifyIndex(), d)
		}
		if cap(got.Value) != len(got.Value) {
			t.Errorf("%s: the value has spare capacity, which readers that append to it would share", want.Key)
		}
	}
}
