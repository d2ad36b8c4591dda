package security

import "praetor/internal/lib/wire"

// Limits on an encoded Record. They are far above those of any Raft configuration in use.
const (
	maxVoters = 255
	maxID     = 255
	// MaxRecordSize is the size of the largest Record, in bytes.
	MaxRecordSize = 4 + maxVoters*(2+maxID+2)
)

// AppendRecord appends the encoding of r, which is used in commands and in saved states:
//
//	| mode u8 | chosen u8 | number of voters uv |   then for each:   | ID str | mode u8 | ACL unset u8 |
func AppendRecord(dst []byte, r Record) []byte {
	voters := r.Voters[:min(len(r.Voters), maxVoters)]
	dst = wire.AppendUvarint(append(dst, byte(r.Mode), byte(r.Chosen)), uint64(len(voters)))
	for _, v := range voters {
		dst = wire.AppendBool(append(wire.AppendString(dst, v.ID), byte(v.Mode)), v.ACLUnset)
	}
	return dst
}

// DecodeRecord is the inverse of AppendRecord.
func DecodeRecord(b []byte) (*Record, error) {
	src := wire.NewReader(b)
	r := &Record{Mode: Mode(src.Byte()), Chosen: Mode(src.Byte())}
	n := src.Uvarint()
	if n > maxVoters {
		return nil, wire.ErrTooLong
	}
	for range n {
		r.Voters = append(r.Voters, Voter{src.String(maxID), Settings{Mode(src.Byte()), src.Bool()}})
	}
	if err := src.Close(); err != nil {
		return nil, err
	}
	return r, nil
}
