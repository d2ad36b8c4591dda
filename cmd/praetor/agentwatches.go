package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"sync"

	"praetor/api/client"
	"praetor/internal/agent/config"
	"praetor/internal/lib/redact"
)

// watches runs the watches in an agent's configuration. They ask the agent over
// HTTP, as the watch command does.
type watches struct {
	log   *slog.Logger
	agent client.Config // leads to the agent's API

	mu      sync.Mutex
	running []runningWatch
}

type runningWatch struct {
	def    config.Watch
	cancel context.CancelFunc
	done   chan struct{} // closed when the watch and its handler have ended
}

// update makes list the set of running watches. A watch that is unchanged keeps
// running, because a new one would call its handler again and replay old events.
func (w *watches) update(list []config.Watch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	obsolete := w.running
	w.running = nil
	var added []config.Watch
	for _, def := range list {
		if i := slices.IndexFunc(obsolete, func(r runningWatch) bool { return reflect.DeepEqual(r.def, def) }); i >= 0 {
			w.running = append(w.running, obsolete[i])
			obsolete = slices.Delete(obsolete, i, i+1)
		} else {
			added = append(added, def)
		}
	}
	for _, r := range obsolete {
		r.cancel()
	}
	for _, r := range obsolete {
		<-r.done
	}
	for _, def := range added {
		ctx, cancel := context.WithCancel(context.Background())
		r := runningWatch{def, cancel, make(chan struct{})}
		w.running = append(w.running, r)
		go func() {
			defer close(r.done)
			w.watch(ctx, def)
		}()
	}
}

// watch runs one watch until ctx ends. A handler that fails is run again after
// the next change.
func (w *watches) watch(ctx context.Context, def config.Watch) {
	log := w.log.With("type", def.Type)
	agent := w.agent
	agent.Token, agent.Datacenter = def.Token, def.Datacenter
	c, err := client.New(agent)
	if err != nil {
		log.Error("agent: a watch does not run", "error", err)
		return
	}
	o := watchOptions{
		kind: def.Type, key: def.Key, prefix: def.Prefix, service: def.Service, tags: def.Tags, state: def.State,
		event: def.Event, passing: def.PassingOnly, shell: def.Shell != "", read: readOptions(def.Stale),
	}
	o.read.Filter = def.Filter
	read, err := o.reader(c)
	if err != nil {
		log.Error("agent: a watch does not run", "error", err)
		return
	}
	denied := "" // the last rejection that was logged
	for s, err := range o.states(ctx, read) {
		var output prefixBuffer
		if err == nil && denied != "" {
			denied = ""
			log.Info("agent: a watch that was denied can read again")
		}
		switch e, _ := errors.AsType[*client.Error](err); {
		case e != nil && e.Status == http.StatusForbidden && e.Message != denied:
			denied = e.Message
			log.Warn("agent: a watch is denied, and does not fire until its token may read", "error", err)
			continue
		case err != nil:
			log.Debug("agent: a watch cannot read, and tries again", "error", err)
			continue
		case def.HTTP.URL != "":
			err = withHostOnly(def.HTTP.URL, sendWebhook(ctx, def.HTTP, s))
		case def.Shell != "":
			err = o.handle(ctx, &invocation{streams: streams{stdout: &output, stderr: &output}, args: []string{def.Shell}}, s)
		default:
			err = o.handle(ctx, &invocation{streams: streams{stdout: &output, stderr: &output}, args: def.Args}, s)
		}
		redacted := watchSecrets(def).HideTruncated(string(output))
		if err != nil && ctx.Err() == nil {
			log.Error("agent: the handler of a watch failed", "error", err, "output", redacted)
		} else {
			log.Debug("agent: the handler of a watch has run", "output", redacted)
		}
	}
}

// watchSecrets returns the secrets that the command of a watch may print.
func watchSecrets(def config.Watch) *redact.Secrets {
	s := new(redact.Secrets)
	s.Add(def.Token)
	s.AddCommand(def.Args...)
	s.AddCommand(def.Shell)
	return s
}

// withHostOnly names the host in the error of a watch's request, and removes the
// URL: the path of a webhook is often its credential.
func withHostOnly(address string, err error) error {
	if err == nil {
		return nil
	}
	u, parseErr := url.Parse(address)
	if parseErr != nil || u.Host == "" {
		return errors.New("http_handler_config.path is not a valid URL")
	}
	if urlErr, ok := err.(*url.Error); ok {
		err = urlErr.Err
	}
	return fmt.Errorf("request to %s: %w", u.Host, err)
}

// prefixBuffer keeps the first 4096 bytes that are written to it.
type prefixBuffer []byte

func (b *prefixBuffer) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), 4096-len(*b))]...)
	return len(p), nil
}

// sendWebhook sends a view to the address of a watch.
func sendWebhook(ctx context.Context, hook config.WatchRequest, s watchState) error {
	b, err := s.json()
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, hook.Method, hook.URL, bytes.NewReader(b))
	if err != nil {
		return err
	}
	r.Header = hook.Header.Clone()
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("X-Consul-Index", strconv.FormatUint(s.index, 10))
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.TLSClientConfig = &tls.Config{InsecureSkipVerify: hook.SkipVerify}
	defer t.CloseIdleConnections()
	resp, err := (&http.Client{Transport: t, Timeout: hook.Timeout}).Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("status %s", resp.Status)
	}
	return nil
}
