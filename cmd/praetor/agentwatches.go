package main

import (
	"bytes"
	"cmp"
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
	"praetor/internal/agent"
	"praetor/internal/agent/config"
	"praetor/internal/lib/redact"
)

// watchManager runs the watches in an agent's configuration. Like the watch command,
// they use the agent's HTTP API.
type watchManager struct {
	log *slog.Logger

	mu      sync.Mutex
	running []runningWatch
}

type runningWatch struct {
	def    config.Watch
	cancel context.CancelFunc
	done   chan struct{} // closed when the watch and its handler have exited
}

// update starts and stops watches so that exactly those in list are running. Unchanged
// watches keep running, because restarting one would call its handler again and replay
// old events.
func (w *watchManager) update(a *agent.Agent, list []config.Watch) {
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
			w.watch(ctx, a, def)
		}()
	}
}

// watch runs one watch until ctx is done. If the handler fails, it still runs again on
// the next change.
func (w *watchManager) watch(ctx context.Context, a *agent.Agent, def config.Watch) {
	log := w.log.With("type", def.Type)
	clientConfig := ownClient(a, def.Token)
	clientConfig.Datacenter, clientConfig.Stale = def.Datacenter, def.Stale
	o := watchOptions{
		kind: def.Type, key: def.Key, prefix: def.Prefix, service: def.Service, tags: def.Tags, state: def.State,
		event: def.Event, passingOnly: def.PassingOnly, shell: def.Shell != "", filter: def.Filter,
	}
	c, err := client.New(clientConfig)
	if err := cmp.Or(err, o.validate()); err != nil {
		log.Error("agent: cannot start a watch", "error", err)
		return
	}
	lastDenial := "" // last permission error logged
	for s, err := range o.states(ctx, c) {
		var output prefixBuffer
		if err == nil && lastDenial != "" {
			lastDenial = ""
			log.Info("agent: a previously denied watch has access again")
		}
		switch e, _ := errors.AsType[*client.Error](err); {
		case e != nil && e.Status == http.StatusForbidden && e.Message != lastDenial:
			lastDenial = e.Message
			log.Warn("agent: a watch is denied access and will not fire until its token has read permission", "error", err)
			continue
		case err != nil:
			log.Debug("agent: watch query failed; retrying", "error", err)
			continue
		case def.HTTP.URL != "":
			err = withHostOnly(def.HTTP.URL, sendWebhook(ctx, def.HTTP, s))
		case def.Shell != "":
			err = o.runHandler(ctx, &invocation{
				streams: newStreams(nil, &output, &output), args: []string{def.Shell},
			}, s)
		default:
			err = o.runHandler(ctx, &invocation{streams: newStreams(nil, &output, &output), args: def.Args}, s)
		}
		redacted := watchSecrets(def).HideTruncated(string(output))
		if err != nil && ctx.Err() == nil {
			log.Error("agent: watch handler failed", "error", err, "output", redacted)
		} else {
			log.Debug("agent: watch handler finished", "output", redacted)
		}
	}
}

// watchSecrets returns the secrets that a watch's command might print.
func watchSecrets(def config.Watch) *redact.Secrets {
	s := new(redact.Secrets)
	s.Add(def.Token)
	s.AddCommand(def.Args...)
	s.AddCommand(def.Shell)
	return s
}

// withHostOnly replaces the URL in a webhook error with just its host, because a
// webhook's path is often its credential.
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

// prefixBuffer retains the first 4096 bytes written to it and discards the rest.
type prefixBuffer []byte

func (b *prefixBuffer) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), 4096-len(*b))]...)
	return len(p), nil
}

// sendWebhook sends a watch's state to its HTTP handler.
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
