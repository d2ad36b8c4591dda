package state

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/lib/wire"
	"praetor/kv"
)

// A saved View begins with one frame,
//
//	| "praetor" | version | index uv | term uv |
//	| autopilot: created uv | modified uv | configuration |
//
// followed by the key/value store and the catalog in their packages' formats. The last
// frames hold the Upload in progress (see restore.go), or an empty one:
//
//	| id uv | size uv | number of chunks uv |   then one frame per chunk
//
// Version 3 adds the View's Level and IndexOffset after the configuration. It is
// written only if one of them is set, so that servers of the first release can load
// every state that they understand. Version 4 adds tokens and policies at the end, and
// is written only if there are any.
const (
	viewMagic     = "praetor"
	viewVersion   = 2
	viewWithLevel = 3
	viewWithACL   = 4
	maxViewHead   = 128
)

// SaveView writes v to w.
func SaveView(w io.Writer, v *View) error {
	version := byte(viewVersion)
	if v.Level > FirstLevel {
		version = viewWithLevel
	}
	if v.ACL.Used() {
		version = viewWithACL
	}
	head := append([]byte(viewMagic), version)
	head = wire.AppendUvarint(head, v.Index)
	head = wire.AppendUvarint(head, v.Term)
	head = wire.AppendUvarint(head, v.Autopilot.CreateIndex)
	head = wire.AppendUvarint(head, v.Autopilot.ModifyIndex)
	head = appendAutopilotConfig(head, v.Autopilot.Config)
	if version >= viewWithLevel {
		head = wire.AppendUvarint(append(head, byte(v.Level)), v.IndexOffset)
	}
	if _, err := w.Write(wire.AppendFrame(nil, head)); err != nil {
		return fmt.Errorf("server: save snapshot at %d: %w", v.Index, err)
	}
	err := errors.Join(v.KV.Save(w), v.Catalog.Save(w), v.Upload.save(w))
	if err == nil && version >= viewWithACL {
		err = v.ACL.Save(w)
	}
	return err
}

// SaveState saves v as a backup for operators. Unlike SaveView, it omits restores in
// progress and the Level, which describes the log rather than the state. This lets
// clusters on an older release restore the backup too.
func SaveState(w io.Writer, v *View) error {
	exported := *v
	exported.Upload, exported.Backup, exported.Level = nil, nil, 0
	exported.Index, exported.IndexOffset = v.ClientIndex(), 0 // a restore needs only client-visible indexes
	return SaveView(w, &exported)
}

// save writes u, or an empty upload if u is nil.
func (u *Upload) save(w io.Writer) error {
	if u == nil {
		u = &Upload{}
	}
	head := wire.AppendUvarint(wire.AppendUvarint(nil, u.ID), u.size)
	_, err := w.Write(wire.AppendFrame(nil, wire.AppendUvarint(head, uint64(len(u.chunks)))))
	for _, chunk := range u.chunks {
		if err == nil {
			_, err = w.Write(wire.AppendFrame(nil, chunk))
		}
	}
	if err != nil {
		return fmt.Errorf("server: save the upload in the snapshot: %w", err)
	}
	return nil
}

// loadUpload reads an upload written by save. It returns nil for an empty upload.
func loadUpload(src io.Reader) (*Upload, error) {
	head, err := wire.ReadFrame(src, nil, maxViewHead)
	if err != nil {
		return nil, err
	}
	r := wire.NewReader(head)
	u := &Upload{ID: r.Uvarint(), size: r.Uvarint()}
	numChunks := r.Uvarint()
	if err := r.Close(); err != nil || u.ID == 0 {
		return nil, err
	}
	for range numChunks {
		b, err := wire.ReadFrame(src, nil, MaxRestoreChunk)
		if err != nil {
			return nil, err
		}
		u.chunks, u.received = append(u.chunks, b), u.received+uint64(len(b))
		if u.received > u.size || u.size > MaxRestore {
			return nil, wire.ErrTooLong
		}
	}
	return u, nil
}

// LoadView reads a View written by SaveView.
func LoadView(r io.Reader) (*View, error) { return loadView(r, 0) }

// loadView is like LoadView, but if keyIndex is nonzero it assigns that index to every
// key; see kv.LoadKeys.
func loadView(r io.Reader, keyIndex uint64) (*View, error) {
	src := bufio.NewReader(r)
	v, version, err := readViewHead(src)
	if err != nil {
		return nil, fmt.Errorf("server: load snapshot: %w", err)
	}
	if v.KV, err = kv.LoadKeys(src, keyIndex); err != nil {
		return nil, err
	}
	if v.Catalog, err = catalog.Load(src); err != nil {
		return nil, err
	}
	if version >= 2 {
		if v.Upload, err = loadUpload(src); err != nil {
			return nil, fmt.Errorf("server: load the upload in the snapshot: %w", err)
		}
	}
	if version < viewWithACL {
		v.ACL = acl.New()
	} else if v.ACL, err = acl.Load(src); err != nil {
		return nil, err
	}
	if _, err := src.ReadByte(); err != io.EOF {
		return nil, errors.New("server: load snapshot: unexpected data after the end")
	}
	return v, nil
}

// CheckState reads the first frame of a saved state. It returns an error if this server
// cannot load the state because it was written by a newer release or by another
// program, such as Consul.
func CheckState(state io.Reader) error { return CheckStateFor(state, NewestLevel) }

// CheckStateFor is like CheckState for a cluster whose oldest server is at the given
// level.
func CheckStateFor(state io.Reader, level Level) error {
	_, version, err := readViewHead(state)
	if err == nil && version >= viewWithACL && level < ACLLevel {
		return errors.New("the snapshot contains tokens and policies, which one of the servers is too old to support; upgrade that server first")
	}
	return err
}

// errUnknownFormat is returned for data that was not written by SaveView.
var errUnknownFormat = errors.New("not a Praetor or Consul snapshot")

// readViewHead reads the first frame, and returns a View without the stores.
func readViewHead(src io.Reader) (v *View, version byte, err error) {
	head, err := wire.ReadFrame(src, nil, maxViewHead)
	switch {
	case errors.Is(err, wire.ErrTooLong), err == nil && !bytes.HasPrefix(head, []byte(viewMagic)):
		return nil, 0, errUnknownFormat
	case err != nil:
		return nil, 0, err
	}
	r := wire.NewReader(head[len(viewMagic):])
	version = r.Byte()
	if version < 1 || version > viewWithACL {
		return nil, 0, fmt.Errorf("%w: snapshot version is %d, but this server supports 1 to %d; upgrade the server", wire.ErrNewer, version, viewWithACL)
	}
	v = &View{Index: r.Uvarint()}
	if version >= 2 {
		v.Term = r.Uvarint()
		v.Autopilot = Autopilot{CreateIndex: r.Uvarint(), ModifyIndex: r.Uvarint(), Config: readAutopilotConfig(r)}
	}
	if version >= viewWithLevel {
		v.Level, v.IndexOffset = Level(r.Byte()), r.Uvarint()
	}
	if v.Level > NewestLevel {
		r.Fail(fmt.Errorf("%w: snapshot level is %d, but this server supports up to %d; upgrade the server", wire.ErrNewer, v.Level, NewestLevel))
	}
	return v, version, r.Close()
}
