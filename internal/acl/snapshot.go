package acl

import (
	"encoding/json"
	"fmt"
	"io"

	"praetor/internal/lib/wire"
)

// Save writes the state as a sequence of JSON frames. Package state versions the
// format.
//
//	| Header | Object | Object | ... | null |
func (s *State) Save(w io.Writer) (err error) {
	writeFrame := func(v any) {
		var data []byte
		if err == nil {
			data, err = json.Marshal(v)
		}
		if err == nil {
			_, err = w.Write(wire.AppendFrame(nil, data))
		}
	}
	writeFrame(s.Header)
	for _, r := range s.rows.All(rowPrefix, nil) {
		writeFrame(Object{r})
	}
	writeFrame(nil)
	return err
}

// Load reads a state written by Save.
func Load(src io.Reader) (*State, error) {
	readFrame := func(v any) error {
		data, err := wire.ReadFrame(src, nil, 2*MaxRowSize)
		if err != nil {
			return err
		}
		return json.Unmarshal(data, v)
	}
	t := New().begin()
	err := readFrame(&t.Header)
	for err == nil {
		var o *Object
		if err = readFrame(&o); err != nil {
			break
		}
		if o == nil {
			return t.commit(), nil
		}
		err = o.Row.compile()
		t.put(o.Row)
	}
	return nil, fmt.Errorf("acl: load tokens and policies: %w", err)
}

// Restore is the predecessor of [State.Merge], and is used to apply the log entries of
// older releases. It ignores a backup that was never bootstrapped, even if the backup
// is from a secondary datacenter.
func (s *State) Restore(index uint64, saved *State) (*State, Notifier) {
	if !saved.WasModified() || s.WasModified() && s.Bootstrap > 0 && saved.Bootstrap == 0 {
		return s, replacedState{}
	}
	next := *saved
	next.Index = index
	return &next, replacedState{s}
}

// replacedState is a Notifier that wakes all watchers of a state that has been
// replaced. The zero value does nothing.
type replacedState struct{ *State }

func (r replacedState) Notify() { r.WakeAll() }
