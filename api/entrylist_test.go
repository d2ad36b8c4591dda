package api

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"testing"

	"praetor/catalog"
	"praetor/kv"
)

func TestEntryListMatchesEncodingJSON(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	tricky := []string{"", "plain", `"quoted" \ <b>&</b>`, "tab\tand\x01", "\xff\u2028é世"}
	for range 3000 {
		var list []catalog.Instance
		for range r.IntN(3) {
			i := randomInstance(r)
			i.Node.ID, i.Node.Datacenter = tricky[r.IntN(5)], tricky[r.IntN(5)]
			i.Node.CreateIndex, i.Service.ModifyIndex = r.Uint64(), r.Uint64()
			i.Service.Weights.Warning = r.IntN(9) - 4
			if r.IntN(3) == 0 {
				i.Service.Meta[catalog.PassthroughMetaPrefix+"Connect"] = `{"Native":true}`
				i.Service.Meta[catalog.PassthroughMetaPrefix+"SocketPath"] = `"/run/<a>.sock"`
			}
			for _, c := range i.Checks {
				c.Node, c.CheckID, c.Notes, c.ServiceID = tricky[r.IntN(5)], tricky[r.IntN(5)], tricky[r.IntN(5)], tricky[r.IntN(5)]
				c.ServiceName, c.Type, c.Interval, c.Timeout = tricky[r.IntN(5)], tricky[r.IntN(5)], tricky[r.IntN(5)], tricky[r.IntN(5)]
				c.Definition = []string{"", "{}", ` {"HTTP": "http://a/?b&c", "Interval" : "5s"}`}[r.IntN(3)]
				c.CreateIndex, c.ModifyIndex = r.Uint64(), r.Uint64()
			}
			list = append(list, i)
		}
		want, err := json.Marshal(mapSlice(list, toServiceEntry))
		if err != nil {
			t.Fatal(err)
		}
		if got := entryList(list).appendJSON(nil, nil); string(got) != string(want) {
			t.Fatalf("\n got %s\nwant %s", got, want)
		}
	}
}

func TestKeysMatchEncodingJSON(t *testing.T) {
	full := &kv.Entry{
		LockIndex: 1, Key: "<é>\"", Flags: math.MaxUint64, Value: []byte("\xff\xfe"), Session: "s", CreateIndex: 2, ModifyIndex: 3,
	}
	for _, list := range [][]*kv.Entry{{}, {{}}, {full, {Value: []byte{}}}} {
		want, _ := json.Marshal(list)
		if got := appendKeys(nil, list, nil); string(got) != string(want) {
			t.Errorf("\n got %s\nwant %s", got, want)
		}
	}
}

func BenchmarkServiceEntries(b *testing.B) {
	var list []catalog.Instance
	for range 5 {
		list = append(list, catalog.Instance{
			Node:    &catalog.Node{Node: "n1", Address: "10.0.0.1", Datacenter: "dc1"},
			Service: &catalog.Service{ID: "web", Service: "web", Port: 80, Tags: []string{"v1"}},
			Checks:  []*catalog.Check{{CheckID: "a", Status: "passing"}, {CheckID: "b", Status: "passing"}},
		})
	}
	b.Run("handwritten", func(b *testing.B) {
		b.ReportAllocs()
		var buf []byte
		for b.Loop() {
			buf = entryList(list).appendJSON(buf[:0], nil) // as encode does
		}
	})
	b.Run("reflection", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := json.Marshal(mapSlice(list, toServiceEntry)); err != nil {
				b.Fatal(err)
			}
		}
	})
}
