package telemetry

import (
	"praetor/api"
	"praetor/swim"
)

// MemberStatus converts a member's state to the status that the HTTP API reports.
func MemberStatus(s swim.State) api.MemberStatus {
	switch s {
	case swim.Left:
		return api.MemberLeft
	case swim.Dead:
		return api.MemberFailed
	}
	return api.MemberAlive // a suspected member still counts as alive
}
