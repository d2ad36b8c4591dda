// Package ui is the web page that an agent shows people: what is registered and
// how it fares, keys and values, sessions, and the cluster itself.
//
//	handler := ui.New(ui.Config{}, api)   // api still answers all of /v1/
//
//	GET /             leads to /ui/
//	GET /ui/          the page; its parts are the files in page/
//	GET /ui/live      what the page shows, as it changes: see live.go
//	PUT /v1/...       refused if another site's page sends it: see guard.go
//
// The page is plain HTML, CSS and JavaScript modules that are embedded as they are.
// README.md is a tour of them.
package ui

import (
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

// Policy keeps a browser from running or loading anything that did not come from
// this agent, and other sites from showing the page inside theirs.
const Policy = "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; object-src 'none'"

// DefaultPath is where the page is unless Config.Path says otherwise.
const DefaultPath = "/ui/"

// Config says where the page is and what it is made of.
type Config struct {
	On      bool              // without it there is no page, and GET / says how to have it
	Path    string            // with a slash at both ends; "" means DefaultPath
	Dir     string            // a folder to serve instead of the built-in page; "" for none
	Headers map[string]string // added to every answer
	Local   bool              // only browsers on this machine may write: see guard
}

// page serves the files.
type page struct {
	cfg     Config
	files   fs.FS
	etags   map[string]string // the ETag of each embedded file, by name
	version string            // changes whenever a file does
	next    http.Handler
}

// New returns a handler that serves the page and hands every other request to next,
// except for writes that another site's page sends.
func New(cfg Config, next http.Handler) http.Handler {
	if cfg.Path == "" {
		cfg.Path = DefaultPath
	}
	if !cfg.On {
		return disabled{guard{cfg, next}}
	}
	p := &page{cfg: cfg, next: guard{cfg, next}}
	if cfg.Dir != "" {
		p.files = os.DirFS(cfg.Dir)
		return p
	}
	p.files, _ = fs.Sub(embedded, "page") // fails for a malformed name only
	p.etags, p.version = hashFiles(p.files)
	return p
}

// hashFiles returns an ETag for each file, and one text for all of them.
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
func (p *page) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, inside := strings.CutPrefix(r.URL.Path, p.cfg.Path)
	switch {
	case r.URL.Path == "/robots.txt":
		p.setHeaders(w)
		_, _ = w.Write([]byte("User-agent: *\nDisallow: /\n"))
	case r.URL.Path == "/" && p.cfg.Path != "/", r.URL.Path+"/" == p.cfg.Path:
		p.setHeaders(w)
		redirect(w, http.StatusMovedPermanently, p.cfg.Path[strings.LastIndex(r.URL.Path, "/")+1:])
	case !inside || strings.HasPrefix(r.URL.Path, "/v1/"):
		p.next.ServeHTTP(w, r)
	case name == "live":
		p.setHeaders(w)
		p.serveLive(w, r)
	default:
		p.setHeaders(w)
		p.serveFile(w, r, name)
	}
}

// serveFile serves one file, or leads to the start page: a path such as
// dc1/services/web, as Consul's pages have it, becomes #/dc1/services/web.
func (p *page) serveFile(w http.ResponseWriter, r *http.Request, name string) {
	if name == "" {
		name = "index.html"
	}
	if _, err := fs.Stat(p.files, name); err != nil {
		route := r.URL.EscapedPath()[len(p.cfg.Path):]
		redirect(w, http.StatusFound, "./"+strings.Repeat("../", strings.Count(route, "/"))+"#/"+route)
		return
	}
	w.Header().Set("Cache-Control", "no-cache") // so all files are of one version after an upgrade
	if tag := p.etags[name]; tag != "" {
		w.Header().Set("ETag", tag)
	}
	if name == "index.html" {
		p.serveIndex(w, r)
		return
	}
	http.ServeFileFS(w, r, p.files, name)
}

// serveIndex serves the start page. It says how to come from there to /v1/, which
// depends on the content path; all else in it is relative already.
func (p *page) serveIndex(w http.ResponseWriter, r *http.Request) {
	text, err := fs.ReadFile(p.files, "index.html")
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	up := strings.Repeat("../", strings.Count(p.cfg.Path, "/")-1)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write([]byte(strings.Replace(string(text), `data-api="../v1/"`, `data-api="`+up+`v1/"`, 1)))
}

// setHeaders sets what every answer of the page has.
func (p *page) setHeaders(w http.ResponseWriter) {
	h := w.Header()
	h.Set("Content-Security-Policy", Policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	for name, value := range p.cfg.Headers {
		h.Set(name, value)
	}
}

// redirect sends the browser to a relative address. http.Redirect would make it an
// absolute path, which is wrong behind a proxy that serves the agent below a path.
func redirect(w http.ResponseWriter, status int, to string) {
	w.Header().Set("Location", to)
	w.WriteHeader(status)
}

// disabled stands in for the page where it is off.
type disabled struct{ next http.Handler }

// ServeHTTP implements http.Handler.
func (d disabled) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/" {
		_, _ = w.Write([]byte("The web page is off on this agent: start it with -ui, or set ui_config.enabled.\n"))
		return
	}
	d.next.ServeHTTP(w, r)
}
