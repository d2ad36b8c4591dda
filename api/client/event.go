package client

import (
	"context"

	"praetor/internal/apitypes"
)

// Event fires user events and lists those that the agent has received.
type Event struct{ c *Client }

// Fire broadcasts an event and returns its ID. It uses the name, payload and filters of
// e. Only agents that match the filters accept the event.
func (ev Event) Fire(ctx context.Context, e apitypes.UserEvent) (id string, err error) {
	query := params{}.with("node", e.NodeFilter).with("service", e.ServiceFilter).with("tag", e.TagFilter)
	var fired apitypes.UserEvent
	if _, err := ev.c.send(ctx, "PUT", "/v1/event/fire/"+e.Name, query, e.Payload, &fired); err != nil {
		return "", err
	}
	return fired.ID, nil
}

// List returns the most recent events that the agent has received, oldest first. If
// name is not empty, only events with that name are returned. If o.Index is set, List
// blocks until another event arrives.
func (ev Event) List(
	ctx context.Context, name string, o QueryOptions,
) (list []apitypes.UserEvent, meta QueryMeta, err error) {
	return getWithMeta[[]apitypes.UserEvent](ctx, ev.c, "/v1/event/list", o.params().with("name", name))
}
