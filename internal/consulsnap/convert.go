package consulsnap

import (
	"bufio"
	"bytes"
	"fmt"
	"io"

	"praetor/internal/state"
)

// maxStateSize limits the size of a state in bytes, because the whole state is held in
// memory.
const maxStateSize = 1 << 30

// Convert returns a saved state in the format that Praetor servers load, and its size.
// A Consul state is read in full and converted, and is also returned as a State. Any
// other input is passed through unchanged, with a nil State.
func Convert(saved io.Reader, size int64) (io.Reader, int64, *State, error) {
	buf := bufio.NewReader(saved)
	if head, _ := buf.Peek(len(magic)); !IsConsulState(head) {
		return buf, size, nil, nil
	}
	if size > maxStateSize {
		return nil, 0, nil, fmt.Errorf("consul: the state is %d bytes, but the import limit is %d", size, maxStateSize)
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

// View returns the state as a server's View.
func (s *State) View() *state.View {
	v := &state.View{Index: s.Index, Term: 1, KV: s.KV, Catalog: s.Catalog, ACL: s.ACL}
	if a := s.Autopilot; a != nil {
		v.Autopilot = state.Autopilot{CreateIndex: s.Index, ModifyIndex: s.Index, Config: *a}
	}
	return v
}
