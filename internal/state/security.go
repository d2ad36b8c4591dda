package state

import (
	"fmt"
	"io"

	"praetor/internal/lib/wire"
	"praetor/internal/security"
)

// SecurityLevel is the lowest Level that keeps the cluster's security mode in the log.
const SecurityLevel Level = 6

// SecurityCommand encodes a change of the security mode. Only the leader itself proposes it:
// CheckCommand rejects it from anyone else.
func SecurityCommand(r security.Record) []byte {
	return security.AppendRecord(NewCommandHeader(kindSecurity, 128), r)
}

func (b *batch) applySecurity(payload []byte) error {
	r, err := security.DecodeRecord(payload)
	if err != nil {
		return fmt.Errorf("decode the security mode: %w", err)
	}
	b.security = r
	return nil
}

func saveSecurity(w io.Writer, r *security.Record) error {
	_, err := w.Write(wire.AppendFrame(nil, security.AppendRecord(nil, *r)))
	return err
}

func loadSecurity(src io.Reader) (r *security.Record, err error) {
	b, err := wire.ReadFrame(src, nil, security.MaxRecordSize)
	if err == nil {
		r, err = security.DecodeRecord(b)
	}
	if err != nil {
		return nil, fmt.Errorf("server: load the security mode in the snapshot: %w", err)
	}
	return r, nil
}
