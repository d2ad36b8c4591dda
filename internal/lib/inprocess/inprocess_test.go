package inprocess

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"praetor/internal/lib/panics"
)

func do(ctx context.Context, h http.HandlerFunc) (*Response, error) {
	return Do(ctx, h, httptest.NewRequestWithContext(ctx, "GET", "/", nil), 8)
}

func TestReturnsCompleteResponse(t *testing.T) {
	resp, err := do(t.Context(), func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Consul-Index", "7")
		w.Header().Set("X-Consul-LastContact", "1500")
		w.WriteHeader(http.StatusContinue)
		w.WriteHeader(http.StatusNotFound)
		io.WriteString(w, "1234")
		io.WriteString(w, "5678")
	})
	if err != nil || resp.Status != 404 || string(resp.Body) != "12345678" || resp.Index() != 7 || resp.Staleness().Seconds() != 1.5 {
		t.Errorf("got %+v, %v", resp, err)
	}
}

func TestNeverReturnsPartOfResponse(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	errGone := errors.New("the user has left")
	for _, tc := range []struct {
		want error
		then func(w http.ResponseWriter, r *http.Request, leave func())
	}{
		{ErrIncomplete, func(http.ResponseWriter, *http.Request, func()) { panic(http.ErrAbortHandler) }},
		{panics.ErrInternal, func(http.ResponseWriter, *http.Request, func()) { panic("a bug") }},
		{errGone, func(_ http.ResponseWriter, r *http.Request, leave func()) { leave(); <-r.Context().Done() }},
		{ErrTooLarge, func(w http.ResponseWriter, r *http.Request, _ func()) {
			io.WriteString(w, "too many bytes")
			<-r.Context().Done() // as a stream does
			panic(http.ErrAbortHandler)
		}},
	} {
		log.Reset()
		ctx, cancel := context.WithCancelCause(t.Context())
		resp, err := do(ctx, func(w http.ResponseWriter, r *http.Request) {
			io.WriteString(w, "[1,")
			tc.then(w, r, func() { cancel(errGone) })
		})
		if resp != nil || !errors.Is(err, tc.want) {
			t.Errorf("got %+v, %v; want %v", resp, err, tc.want)
		}
		if logged := strings.Contains(log.String(), "inprocess_test.go"); logged != (tc.want == panics.ErrInternal) {
			t.Errorf("%v: the log has %q", tc.want, log.String())
		}
	}
}

func TestHandlerSeesNoValuesOfOuterRequest(t *testing.T) {
	ctx := context.WithValue(t.Context(), http.ServerContextKey, new(http.Server))
	resp, err := do(ctx, func(_ http.ResponseWriter, r *http.Request) {
		if r.Context().Value(http.ServerContextKey) != nil {
			t.Error("the handler sees the outer request's server")
		}
	})
	if err != nil || resp.Status != http.StatusOK {
		t.Errorf("got %+v, %v", resp, err)
	}
}
