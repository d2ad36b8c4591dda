package state

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"praetor/internal/lib/wire"
)

// AutopilotConfig controls how the leader manages the set of servers.
type AutopilotConfig struct {
	// CleanupDeadServers lets the leader remove failed servers from the cluster.
	CleanupDeadServers bool
	// LastContactThreshold is the longest a server can go without contact with the
	// leader and still count as healthy.
	LastContactThreshold time.Duration
	// MaxTrailingLogs is the number of entries by which a healthy server's log may
	// trail the leader's.
	MaxTrailingLogs uint64
	// ServerStabilizationTime is how long a new server must be healthy before it is
	// promoted to voter.
	ServerStabilizationTime time.Duration
	// MinQuorum is the number of voters below which CleanupDeadServers never shrinks
	// the cluster. If it is 0, only the quorum size limits the cleanup.
	MinQuorum uint64
}

// DefaultAutopilot is the configuration in effect until another is set. The values
// match Consul's.
var DefaultAutopilot = AutopilotConfig{
	CleanupDeadServers:      true,
	LastContactThreshold:    200 * time.Millisecond,
	MaxTrailingLogs:         250,
	ServerStabilizationTime: 10 * time.Second,
}

// Autopilot is an AutopilotConfig in the replicated state, with the indexes at which it
// was first and last set. Both are 0 if it has never been set.
type Autopilot struct {
	Config                   AutopilotConfig
	CreateIndex, ModifyIndex uint64
}

// AutopilotConfig returns the configuration that was set, or DefaultAutopilot.
func (v *View) AutopilotConfig() AutopilotConfig {
	if v.Autopilot.ModifyIndex == 0 {
		return DefaultAutopilot
	}
	return v.Autopilot.Config
}

// maxAutopilotDuration is the upper limit for the durations in an AutopilotConfig.
const maxAutopilotDuration = 30 * 24 * time.Hour

// Validate returns an error if c is not a valid configuration.
func (c AutopilotConfig) Validate() error {
	switch {
	case c.LastContactThreshold <= 0 || c.LastContactThreshold > maxAutopilotDuration:
		return fmt.Errorf("autopilot: LastContactThreshold %v: must be greater than 0 and at most %v",
			c.LastContactThreshold, maxAutopilotDuration)
	case c.ServerStabilizationTime < 0 || c.ServerStabilizationTime > maxAutopilotDuration:
		return fmt.Errorf("autopilot: ServerStabilizationTime %v: must be between 0 and %v",
			c.ServerStabilizationTime, maxAutopilotDuration)
	case c.MaxTrailingLogs == 0:
		return errors.New("autopilot: MaxTrailingLogs 0: must be at least 1, or no follower would count as healthy")
	}
	return nil
}

// An autopilotCommand sets the configuration. If cas is true, it does so only if the
// current ModifyIndex equals index.
type autopilotCommand struct {
	config AutopilotConfig
	cas    bool
	index  uint64
}

// SetAutopilotCommand encodes a change to the autopilot configuration.
func SetAutopilotCommand(c AutopilotConfig) []byte {
	return appendAutopilot(NewCommandHeader(kindAutopilot, 40), autopilotCommand{config: c})
}

// CASAutopilotCommand is like SetAutopilotCommand, but takes effect only if the current
// ModifyIndex equals index; otherwise its Result is not OK. An index of 0 matches a
// configuration that has never been set.
func CASAutopilotCommand(c AutopilotConfig, index uint64) []byte {
	return appendAutopilot(NewCommandHeader(kindAutopilot, 40), autopilotCommand{config: c, cas: true, index: index})
}

// appendAutopilot appends the payload of a command of kindAutopilot:
//
//	| cas bool | index uv | configuration |
func appendAutopilot(dst []byte, c autopilotCommand) []byte {
	dst = wire.AppendUvarint(wire.AppendBool(dst, c.cas), c.index)
	return appendAutopilotConfig(dst, c.config)
}

func decodeAutopilot(b []byte) (autopilotCommand, error) {
	r := wire.NewReader(b)
	c := autopilotCommand{cas: r.Bool(), index: r.Uvarint(), config: readAutopilotConfig(r)}
	if err := r.Close(); err != nil {
		return c, fmt.Errorf("autopilot: decode command: %w", err)
	}
	return c, c.config.Validate()
}

// appendAutopilotConfig appends a configuration; times are in nanoseconds:
//
//	| cleanup bool | last contact uv | trailing uv | stabilization uv | quorum uv |
func appendAutopilotConfig(dst []byte, c AutopilotConfig) []byte {
	return wire.AppendUvarints(wire.AppendBool(dst, c.CleanupDeadServers),
		uint64(c.LastContactThreshold), c.MaxTrailingLogs, uint64(c.ServerStabilizationTime), c.MinQuorum)
}

func readAutopilotConfig(r *wire.Reader) AutopilotConfig {
	return AutopilotConfig{
		CleanupDeadServers:      r.Bool(),
		LastContactThreshold:    time.Duration(r.Uvarint()),
		MaxTrailingLogs:         r.Uvarint(),
		ServerStabilizationTime: time.Duration(r.Uvarint()),
		MinQuorum:               r.Uvarint(),
	}
}

// apply applies c as the log entry at index and reports whether its condition held.
func (a *Autopilot) apply(index uint64, c autopilotCommand) (ok bool) {
	if c.cas && c.index != a.ModifyIndex {
		return false
	}
	a.CreateIndex = cmp.Or(a.CreateIndex, index)
	a.Config, a.ModifyIndex = c.config, index
	return true
}
