//go:build !unix

package main

import (
	"errors"
	"log/slog"
)

// newSyslog fails, because this system has no syslog.
func newSyslog(_, _, _ string, _ bool, _ slog.Leveler) (slog.Handler, error) {
	return nil, errors.New("syslog is not available on this system")
}
