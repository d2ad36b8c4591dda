package api

import (
	"compress/gzip"
	"net/http"
	"strings"
)

const (
	// minCompressSize is the length, in bytes, from which an answer is
	// compressed. A shorter one fits into a few packets as it is.
	minCompressSize = 4 << 10
	// maxCompressors limits how many answers are compressed at the same time.
	// Each takes about 1 MiB for as long as its client reads. More answers than
	// that are sent as they are.
	maxCompressors = 16
)

// compressors are free to use. One that is nil must still be made.
var compressors = func() chan *gzip.Writer {
	free := make(chan *gzip.Writer, maxCompressors)
	for range maxCompressors {
		free <- nil
	}
	return free
}()

// startCompression makes c.write compress the answer from now on, if the client accepts
// that and if it pays. A negative length is that of a long answer.
//
// What a blocking query waited for is not compressed: one write may wake
// thousands of clients, and would then cost its compression as many times.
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
		c.gzip, _ = gzip.NewWriterLevel(nil, gzip.BestSpeed) // this level exists, so there is no error
	}
	c.gzip.Reset(c.w)
	h.Set("Content-Encoding", "gzip")
	return true
}

// endCompression sends what is left of a compressed answer. If whole is false,
// it only gives the compressor back: a client must see that its answer ends too
// early.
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

// acceptsGzip reports whether a client accepts gzip: "gzip, br" does, and so
// does "*", but not "gzip;q=0".
func acceptsGzip(h http.Header) bool {
	for coding := range strings.SplitSeq(strings.Join(h.Values("Accept-Encoding"), ","), ",") {
		name, weight, _ := strings.Cut(strings.ReplaceAll(coding, " ", ""), ";q=")
		if name == "gzip" || name == "*" {
			return strings.Trim(weight, "0.") != "" || weight == ""
		}
	}
	return false
}
