package state

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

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
// is written only if there are any. Version 5 adds the History after them, and is
// written only once it has started. Version 6 adds one frame with the security mode, and is
// written only once that has been recorded, which is after the history has started.
const (
	viewMagic               = "praetor"
	viewVersion             = 2
	viewVersionWithLevel    = 3
	viewVersionWithACL      = 4
	viewVersionWithHistory  = 5
	viewVersionWithSecurity = 6
	maxViewHeaderSize       = 128
)

// SaveView writes v to w.
func SaveView(w io.Writer, v *View) error {
	version := byte(viewVersion)
	if v.Level > FirstLevel {
		version = viewVersionWithLevel
	}
	if v.ACL.WasModified() {
		version = viewVersionWithACL
	}
	if v.History.Recording() {
		version = viewVersionWithHistory
	}
	if v.Security != nil {
		version = viewVersionWithSecurity
	}
	header := append([]byte(viewMagic), version)
	header = wire.AppendUvarints(header, v.Index, v.Term, v.Autopilot.CreateIndex, v.Autopilot.ModifyIndex)
	header = appendAutopilotConfig(header, v.Autopilot.Config)
	if version >= viewVersionWithLevel {
		header = wire.AppendUvarint(append(header, byte(v.Level)), v.IndexOffset)
	}
	if _, err := w.Write(wire.AppendFrame(nil, header)); err != nil {
		return fmt.Errorf("server: save snapshot at %d: %w", v.Index, err)
	}
	err := errors.Join(v.KV.Save(w), v.Catalog.Save(w), v.Upload.save(w))
	if err == nil && version >= viewVersionWithACL {
		err = cmp.Or(v.ACL, acl.New()).Save(w)
	}
	if err == nil && version >= viewVersionWithHistory {
		err = v.History.save(w)
	}
	if err == nil && version >= viewVersionWithSecurity {
		err = saveSecurity(w, v.Security)
	}
	return err
}

// SaveState saves v as a backup for operators. Unlike SaveView, it omits restores in
// progress, the security mode and the Level, which describe the cluster rather than its data.
// This lets clusters on an older release restore the backup too.
//
// For the same reason, a backup never has version 5: an older 'praetor snapshot save'
// would reject it. The history takes the place of the upload instead, under the ID
// historyUploadID. Every release reads that section of a backup, and then ignores it.
func SaveState(w io.Writer, v *View) error {
	exported := *v
	exported.Upload, exported.Backup, exported.Security, exported.Level = nil, nil, nil, 0
	exported.Index, exported.IndexOffset = v.ClientIndex(), 0 // a restore needs only client-visible indexes
	if exported.History = nil; v.History.Recording() {
		var saved bytes.Buffer
		v.History.save(&saved) // writes to a buffer never fail
		exported.Upload = &Upload{
			ID: historyUploadID, size: uint64(saved.Len()),
			chunks: slices.Collect(slices.Chunk(saved.Bytes(), MaxRestoreChunk)),
		}
	}
	return SaveView(w, &exported)
}

// historyUploadID marks the upload of a backup as a History in the format of version 5.
// Its bytes are "history" and the version. The IDs of real uploads are random.
const historyUploadID = 0x686973746f727905

// unpackHistory moves the history of a backup from v.Upload to v.History. If it is
// unreadable, it stays in v.Upload: failing would make this server reject a backup that
// older servers restore.
func (v *View) unpackHistory() {
	if u := v.Upload; u != nil && u.ID == historyUploadID {
		if h, err := loadHistory(u.newReader()); err == nil {
			v.History, v.Upload = h, nil
		}
	}
}

// save writes u, or an empty upload if u is nil.
func (u *Upload) save(w io.Writer) error {
	if u == nil {
		u = &Upload{}
	}
	_, err := w.Write(wire.AppendFrame(nil, wire.AppendUvarints(nil, u.ID, u.size, uint64(len(u.chunks)))))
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
	header, err := wire.ReadFrame(src, nil, maxViewHeaderSize)
	if err != nil {
		return nil, err
	}
	r := wire.NewReader(header)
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
		if u.received > u.size || u.size > MaxRestoreSize {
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
	v, version, err := readViewHeader(src)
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
	if version < viewVersionWithACL {
		v.ACL = acl.New()
	} else if v.ACL, err = acl.Load(src); err != nil {
		return nil, err
	}
	if version < viewVersionWithHistory {
		v.History = newHistory()
		v.unpackHistory()
	} else if v.History, err = loadHistory(src); err != nil {
		return nil, err
	}
	if version >= viewVersionWithSecurity {
		if v.Security, err = loadSecurity(src); err != nil {
			return nil, err
		}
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
	_, version, err := readViewHeader(state)
	tooNew := version >= viewVersionWithHistory && level < HistoryLevel ||
		version >= viewVersionWithSecurity && level < SecurityLevel
	if err == nil && tooNew {
		return errors.New("the snapshot is a server's own file, in a format that this cluster does not use yet; upgrade all servers and enable history on them, or restore a file from 'praetor snapshot save'")
	}
	if err == nil && version >= viewVersionWithACL && level < ACLLevel {
		return errors.New("the snapshot contains tokens and policies, which one of the servers is too old to support; upgrade that server first")
	}
	return err
}

// errUnknownFormat is returned for data that was not written by SaveView.
var errUnknownFormat = errors.New("not a Praetor or Consul snapshot")

// readViewHeader reads the first frame, and returns a View without the stores.
func readViewHeader(src io.Reader) (v *View, version byte, err error) {
	header, err := wire.ReadFrame(src, nil, maxViewHeaderSize)
	switch {
	case errors.Is(err, wire.ErrTooLong), err == nil && !bytes.HasPrefix(header, []byte(viewMagic)):
		return nil, 0, errUnknownFormat
	case err != nil:
		return nil, 0, err
	}
	r := wire.NewReader(header[len(viewMagic):])
	version = r.Byte()
	if version < 1 || version > viewVersionWithSecurity {
		return nil, 0, fmt.Errorf("%w: snapshot version is %d, but this server supports 1 to %d; upgrade the server",
			wire.ErrNewer, version, viewVersionWithSecurity)
	}
	v = &View{Index: r.Uvarint()}
	if version >= 2 {
		v.Term = r.Uvarint()
		v.Autopilot = Autopilot{CreateIndex: r.Uvarint(), ModifyIndex: r.Uvarint(), Config: readAutopilotConfig(r)}
	}
	if version >= viewVersionWithLevel {
		v.Level, v.IndexOffset = Level(r.Byte()), r.Uvarint()
	}
	if v.Level > NewestLevel {
		r.Fail(fmt.Errorf("%w: snapshot level is %d, but this server supports up to %d; upgrade the server",
			wire.ErrNewer, v.Level, NewestLevel))
	}
	return v, version, r.Close()
}
