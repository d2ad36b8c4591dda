// Package panics confines a panic to the request that caused it.
//
// net/http does this for the goroutines that it starts. Every other goroutine that works
// for a request defers [Recover]. The goroutines that run a core do not, because a core
// that has violated an invariant must stop the agent.
package panics

import (
	"cmp"
	"errors"
	"log/slog"
	"net/http"
	"runtime/debug"
)

// ErrInternal stands for a panic. It omits the panic's value, which may be a secret.
var ErrInternal = errors.New("internal error; see the agent's log")

// Message is logged for each panic.
const Message = "panic while serving a request; please report this bug"

// Recover stops a panic. It must be deferred directly:
//
//	defer panics.Recover(log, &err)
//
// It logs the panic with its stack, and sets *err to ErrInternal. A panic with
// http.ErrAbortHandler is deliberate, so Recover only stores it in *err. A nil log means
// the default logger, and err may be nil.
func Recover(log *slog.Logger, err *error) {
	p := recover()
	if p == nil {
		return
	}
	cause := http.ErrAbortHandler
	if p != http.ErrAbortHandler {
		cause = ErrInternal
		cmp.Or(log, slog.Default()).Error(Message, "panic", p, "stack", string(debug.Stack()))
	}
	if err != nil {
		*err = cause
	}
}
