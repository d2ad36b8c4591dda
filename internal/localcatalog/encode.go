package localcatalog

import (
	"encoding/json"
	"fmt"
)

// fileVersion is the version of the on-disk format for definitions.
const fileVersion = 1

// definitionFile is the content of a file in the data directory. Exactly one of Service
// and Check is set.
type definitionFile struct {
	Version int
	Service *Service `json:",omitempty"`
	Check   *Check   `json:",omitempty"`
}

// MaxFileSize is the size in bytes of the largest file that DecodeService and
// DecodeCheck accept.
const MaxFileSize = 1 << 20

// EncodeService encodes a service definition as JSON for storage on disk.
func EncodeService(d Service) ([]byte, error) { return encode(definitionFile{Service: &d}) }

// EncodeCheck encodes a check definition as JSON for storage on disk.
func EncodeCheck(d Check) ([]byte, error) { return encode(definitionFile{Check: &d}) }

func encode(v definitionFile) ([]byte, error) {
	v.Version = fileVersion
	b, err := json.MarshalIndent(v, "", "\t")
	if err == nil && len(b) > MaxFileSize {
		err = fmt.Errorf("encoded definition is %d bytes, limit is %d", len(b), MaxFileSize)
	}
	return b, err
}

// DecodeService decodes the output of EncodeService. It returns an error if the
// encoding or the definition is invalid; the caller adds the file name.
func DecodeService(b []byte) (Service, error) {
	v, err := decode(b)
	if err != nil {
		return Service{}, err
	}
	if v.Service == nil {
		return Service{}, fmt.Errorf("file contains no service definition")
	}
	d, _, err := v.Service.Normalized()
	return d, err
}

// DecodeCheck decodes the output of EncodeCheck. It returns the same kinds of errors as
// DecodeService.
func DecodeCheck(b []byte) (Check, error) {
	v, err := decode(b)
	if err != nil {
		return Check{}, err
	}
	if v.Check == nil {
		return Check{}, fmt.Errorf("file contains no check definition")
	}
	d, _, err := v.Check.Normalized()
	return d, err
}

func decode(b []byte) (definitionFile, error) {
	var v definitionFile
	if len(b) > MaxFileSize {
		return v, fmt.Errorf("file is %d bytes, limit is %d", len(b), MaxFileSize)
	}
	// Unknown fields are fine: a newer release may have written them.
	if err := json.Unmarshal(b, &v); err != nil {
		return v, fmt.Errorf("file is corrupt: %w", err)
	}
	if v.Version != fileVersion {
		return v, fmt.Errorf("file has format version %d, but this release supports only version %d",
			v.Version, fileVersion)
	}
	return v, nil
}
