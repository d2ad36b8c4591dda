package pki

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"praetor/internal/lib/textfile"
)

// maxFileSize is the size in bytes of the largest file that this package reads. The
// bundle of all public CAs is about a twentieth of that.
const maxFileSize = 4 << 20

var errNoCertificate = errors.New("no PEM certificate found")

// pemBoundary matches the start of a PEM block's BEGIN or END line, even if that line
// is truncated.
var pemBoundary = regexp.MustCompile(`(?m)^-----[BE]`)

func readFile(name string) ([]byte, error) {
	b, err := textfile.ReadAtMost(name, maxFileSize+1)
	if len(b) > maxFileSize {
		return nil, fmt.Errorf("%s: file is larger than %d bytes", name, maxFileSize)
	}
	return b, err
}

// parse returns the certificates in PEM data, of which there must be at least one.
// Unlike pem.Decode, it treats a corrupt block as an error.
func parse(data []byte) (certs []*x509.Certificate, err error) {
	// unmatched counts the BEGIN and END lines that belong to no decoded block.
	unmatched := len(pemBoundary.FindAllIndex(data, -1))
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		unmatched -= 2
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", len(certs)+1, err)
		}
		certs = append(certs, c)
	}
	if unmatched > 0 {
		return nil, errors.New("a PEM block is truncated or corrupt")
	}
	if len(certs) == 0 {
		return nil, errNoCertificate
	}
	return certs, nil
}

// Read returns the certificates in a file, which must contain at least one.
func Read(file string) ([]*x509.Certificate, error) {
	b, err := readFile(file)
	if err != nil {
		return nil, err
	}
	all, err := parse(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return all, nil
}

// ReadCAs returns the certificates in file or, if file is empty, in all files under
// dir. It returns nil if both are empty.
func ReadCAs(file, dir string) (certs []*x509.Certificate, err error) {
	switch {
	case file != "":
		return Read(file)
	case dir == "":
		return nil, nil
	}
	// The trailing separator makes WalkDir follow dir if it is a symbolic link.
	err = filepath.WalkDir(dir+string(filepath.Separator), func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
			return err
		}
		more, err := Read(name)
		if errors.Is(err, errNoCertificate) {
			return nil
		}
		certs = append(certs, more...)
		return err
	})
	if err == nil && len(certs) == 0 {
		err = fmt.Errorf("%s: %w", dir, errNoCertificate)
	}
	return certs, err
}

// ReadPair returns a certificate with its private key, and its parsed chain.
func ReadPair(certFile, keyFile string) (*tls.Certificate, Chain, error) {
	cert, err := readFile(certFile)
	if err != nil {
		return nil, nil, err
	}
	chain, err := parse(cert)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", certFile, err)
	}
	key, err := readFile(keyFile)
	if err != nil {
		return nil, nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, nil, fmt.Errorf("%s is not the private key for %s: %w", keyFile, certFile, err)
	}
	return &pair, chain, nil
}
