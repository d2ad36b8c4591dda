package archive

import "compress/gzip"

// The sample is the first sampleBytes of every sampleInterval bytes of the state.
const (
	sampleBytes    = 64 << 10
	sampleInterval = 1 << 20
)

// A compressionSample estimates how well the data written to it compresses.
type compressionSample struct {
	total               int64 // bytes written
	sampled, compressed byteCounter
	gz                  *gzip.Writer // writes to compressed
}

func newCompressionSample() *compressionSample {
	s := new(compressionSample)
	s.gz, _ = gzip.NewWriterLevel(&s.compressed, gzip.BestSpeed)
	return s
}

// Write implements io.Writer.
func (s *compressionSample) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		offset := int(s.total % sampleInterval)
		n := min(len(rest), sampleInterval-offset)
		if offset < sampleBytes {
			part := rest[:min(n, sampleBytes-offset)]
			s.sampled.Write(part)
			s.gz.Write(part) // cannot fail
		}
		s.total, rest = s.total+int64(n), rest[n:]
	}
	return len(b), nil
}

// level ends the sample and returns the gzip level for the data. Decompression is the
// slowest step of a restore, and it is slowest for data that hardly compresses.
func (s *compressionSample) level() int {
	s.gz.Close()
	if s.total > sampleInterval && s.compressed > s.sampled/4*3 {
		return gzip.NoCompression
	}
	return gzip.BestSpeed // three times as fast as the default, and hardly larger
}

// byteCounter counts the bytes written to it.
type byteCounter int64

// Write implements io.Writer.
func (c *byteCounter) Write(b []byte) (int, error) {
	*c += byteCounter(len(b))
	return len(b), nil
}
