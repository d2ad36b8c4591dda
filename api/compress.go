package api

import (
	"compress/gzip"
	"net/http"
	"strings"
)

const (
	// minCompressSize is the size, in bytes, of the smallest response that is
	// compressed. Smaller responses already fit in a few packets.
	minCompressSize = 4 << 10
	// maxCompressors limits the number of responses that are compressed concurrently.
	// Each compressor holds about 1 MiB until its client finishes reading. Further
	// responses are sent uncompressed.
	maxCompressors = 16
)

// compressors is the pool of idle gzip writers. A nil element stands for a writer that
// has not been allocated yet.
var compressors = func() chan *gzip.Writer {
	free := make(chan *gzip.Writer, maxCompressors)
	for range maxCompressors {
		free <- nil
	}
	return free
}()

// startCompression makes c.write compress the response if the client accepts gzip and
// the response is large enough. It reports whether the response will be compressed. A
// negative length indicates a long response of unknown size.
//
// Responses to blocking queries that waited are not compressed, because one write may
// wake thousands of clients and each response would be compressed separately.
func (c *call) startCompression(length int) bool {
	h := c.w.Header()
	if length >= 0 && length < minCompressSize || c.waited || h.Get("Content-Type") != "application/json" {
		return false
	}
	h.Add("Vary", "Accept-Encoding")
	if c.r.Method == http.MethodHead || !acceptsGzip(c.r.Header) {
		return false
	}
	select {
	case c.gzip = <-compressors:
	default:
		return false
	}
	if c.gzip == nil {
		c.gzip, _ = gzip.NewWriterLevel(nil, gzip.BestSpeed) // cannot fail: the level is valid
	}
	c.gzip.Reset(c.w)
	h.Set("Content-Encoding", "gzip")
	return true
}

// endCompression flushes a compressed response and returns the compressor to the pool.
// If complete is false, it skips the flush so that the client can detect the
// truncation.
func (c *call) endCompression(complete bool) {
	if c.gzip == nil {
		return
	}
	if complete {
		_ = c.gzip.Close() // an error means that the client has disconnected
	}
	c.gzip.Reset(nil)
	compressors <- c.gzip
	c.gzip = nil
}

// acceptsGzip reports whether the Accept-Encoding header allows gzip. For example,
// "gzip, br" and "*" do, but "gzip;q=0" does not. An entry for gzip overrides the
// wildcard (RFC 9110, section 12.5.3).
func acceptsGzip(h http.Header) bool {
	wildcard := false
	for coding := range strings.SplitSeq(strings.Join(h.Values("Accept-Encoding"), ","), ",") {
		name, weight, _ := strings.Cut(strings.ReplaceAll(coding, " ", ""), ";q=")
		// A weight of 0, 0.0 or 0.000 rejects the coding.
		accepted := strings.Trim(weight, "0.") != "" || weight == ""
		switch name {
		case "gzip":
			return accepted
		case "*":
			wildcard = accepted
		}
	}
	return wildcard
}
