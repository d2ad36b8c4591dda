package consulsnap

import (
	"bufio"
	"bytes"
	"fmt"
	"io"

	"praetor/internal/state"
)

// maxState bounds a state in bytes, for it is held in memory whole.
const maxState = 1 << 30

// Convert returns a saved state in the form that servers here load. One that Consul
// has saved is read whole and comes with what it is; any other one is passed on as it
// comes, with its size.
func Convert(saved io.Reader, size int64) (io.Reader, int64, *State, error) {
	buf := bufio.NewReader(saved)
	if head, _ := buf.Peek(len(magic)); !IsConsulState(head) {
		return buf, size, nil, nil
	}
	if size > maxState {
		return nil, 0, nil, fmt.Errorf("consul: the state has %d bytes, at most %d are taken over", size, maxState)
	}
	b, err := io.ReadAll(buf)
	if err != nil {
		return nil, 0, nil, err
	}
	s, err := Read(b)
	if err != nil {
		return nil, 0, nil, err
	}
	var out bytes.Buffer
	err = state.SaveState(&out, s.View())
	return &out, int64(out.Len()), s, err
}

// View returns the state as a server has it.
func (s *State) View() *state.View {
	v := &state.View{Index: s.Index, Term: 1, KV: s.KV, Catalog: s.Catalog, ACL: s.ACL}
	if a := s.Autopilot; a != nil {
		v.Autopilot = state.Autopilot{CreateIndex: s.Index, ModifyIndex: s.Index, Config: *a}
	}
	return v
}
