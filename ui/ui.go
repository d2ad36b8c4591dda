// Package ui serves an agent's web UI, which shows registered services and their
// health, keys and values, sessions, and the cluster itself. It is exported only for
// Praetor's own commands; other programs should not import it.
//
//	handler := ui.New(ui.Config{}, api)   // api still serves all of /v1/
//
//	GET /             redirects to /ui/
//	GET /ui/          the UI, built from the files in page/
//	GET /ui/live      a stream of updates for the UI; see live.go
//	PUT /v1/...       rejected if sent by another site's page; see guard.go
//
// The UI is plain HTML, CSS and JavaScript modules, embedded without a build step.
// README.md gives an overview.
package ui

import (
	"cmp"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"os"
	"strings"
)

//go:embed page
var embedded embed.FS

// Policy is the UI's Content-Security-Policy. It prevents the browser from running or
// loading anything that does not come from this agent, and other sites from framing the
// UI.
const Policy = "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; object-src 'none'"

// DefaultPath is the UI's path unless Config.Path overrides it.
const DefaultPath = "/ui/"

// Config controls where the UI is served and which files it consists of.
type Config struct {
	On      bool              // enables the UI; if false, GET / explains how to enable it
	Path    string            // starts and ends with a slash; "" means DefaultPath
	Dir     string            // a directory to serve instead of the built-in UI, or ""
	Headers map[string]string // added to every response
	Local   bool              // rejects writes to a loopback address under a foreign host name (DNS rebinding)
}

// pageHandler serves the UI's files and its stream of updates.
type pageHandler struct {
	cfg     Config
	files   fs.FS
	etags   map[string]string // the ETag of each embedded file, by name
	version string            // changes whenever any file changes
	next    http.Handler
}

// New returns a handler that serves the UI and passes all other requests to next,
// except for cross-site writes, which it rejects.
func New(cfg Config, next http.Handler) http.Handler {
	cfg.Path = cmp.Or(cfg.Path, DefaultPath)
	if !cfg.On {
		return disabledHandler{csrfGuard{cfg, next}}
	}
	p := &pageHandler{cfg: cfg, next: csrfGuard{cfg, next}}
	if cfg.Dir != "" {
		p.files = os.DirFS(cfg.Dir)
		return p
	}
	p.files, _ = fs.Sub(embedded, "page") // fails only for a malformed name
	p.etags, p.version = hashFiles(p.files)
	return p
}

// hashFiles returns an ETag for each file, and a version string that covers all of
// them.
func hashFiles(files fs.FS) (etags map[string]string, version string) {
	etags = map[string]string{}
	all := sha256.New()
	_ = fs.WalkDir(files, ".", func(name string, d fs.DirEntry, _ error) error {
		if d.IsDir() {
			return nil
		}
		text, _ := fs.ReadFile(files, name) // embedded files can always be read
		sum := sha256.Sum256(text)
		all.Write(sum[:])
		etags[name] = `"` + hex.EncodeToString(sum[:8]) + `"`
		return nil
	})
	return etags, hex.EncodeToString(all.Sum(nil)[:8])
}

// ServeHTTP implements http.Handler.
func (p *pageHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, underUIPath := strings.CutPrefix(r.URL.Path, p.cfg.Path)
	switch {
	case r.URL.Path == "/robots.txt":
		p.setHeaders(w)
		_, _ = w.Write([]byte("User-agent: *\nDisallow: /\n"))
	case r.URL.Path == "/" && p.cfg.Path != "/", r.URL.Path+"/" == p.cfg.Path:
		p.setHeaders(w)
		redirect(w, http.StatusMovedPermanently, p.cfg.Path[strings.LastIndex(r.URL.Path, "/")+1:])
	case !underUIPath || strings.HasPrefix(r.URL.Path, "/v1/"):
		p.next.ServeHTTP(w, r)
	case name == "live":
		p.setHeaders(w)
		p.serveLive(w, r)
	default:
		p.setHeaders(w)
		p.serveFile(w, r, name)
	}
}

// serveFile serves a file, or redirects to the index page if there is no such file: a
// Consul UI path such as dc1/services/web becomes #/dc1/services/web.
func (p *pageHandler) serveFile(w http.ResponseWriter, r *http.Request, name string) {
	name = cmp.Or(name, "index.html")
	if _, err := fs.Stat(p.files, name); err != nil {
		route := r.URL.EscapedPath()[len(p.cfg.Path):]
		redirect(w, http.StatusFound, "./"+strings.Repeat("../", strings.Count(route, "/"))+"#/"+route)
		return
	}
	w.Header().Set("Cache-Control", "no-cache") // avoids mixing versions after an upgrade
	if tag := p.etags[name]; tag != "" {
		w.Header().Set("ETag", tag)
	}
	if name == "index.html" {
		p.serveIndex(w, r)
		return
	}
	http.ServeFileFS(w, r, p.files, name)
}

// serveIndex serves index.html. It fills in the relative path to /v1/, which depends on
// the content path. All other links in the file are already relative.
func (p *pageHandler) serveIndex(w http.ResponseWriter, r *http.Request) {
	text, err := fs.ReadFile(p.files, "index.html")
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	toRoot := strings.Repeat("../", strings.Count(p.cfg.Path, "/")-1)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write([]byte(strings.Replace(string(text), `data-api="../v1/"`, `data-api="`+toRoot+`v1/"`, 1)))
}

// setHeaders sets the headers that every UI response has.
func (p *pageHandler) setHeaders(w http.ResponseWriter) {
	h := w.Header()
	h.Set("Content-Security-Policy", Policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	for name, value := range p.cfg.Headers {
		h.Set(name, value)
	}
}

// redirect redirects the browser to a relative URL. http.Redirect would turn it into an
// absolute path, which breaks behind a proxy that serves the agent under a path prefix.
func redirect(w http.ResponseWriter, status int, to string) {
	w.Header().Set("Location", to)
	w.WriteHeader(status)
}

// disabledHandler is the handler that is used when the UI is turned off.
type disabledHandler struct{ next http.Handler }

// ServeHTTP implements http.Handler.
func (d disabledHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/" {
		_, _ = w.Write([]byte("The web UI is disabled on this agent. Start the agent with -ui, or set ui_config.enabled.\n"))
		return
	}
	d.next.ServeHTTP(w, r)
}
