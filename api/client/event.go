package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"

	"praetor/internal/apitypes"
)

// Event fires user events and lists those that the agent has received.
type Event struct{ c *Client }

// Fire broadcasts an event and returns its ID. It uses the name, payload and filters of
// e. Only agents that match the filters accept the event.
func (ev Event) Fire(ctx context.Context, e apitypes.UserEvent) (id string, err error) {
	v := url.Values{}
	for name, filter := range map[string]string{"node": e.NodeFilter, "service": e.ServiceFilter, "tag": e.TagFilter} {
		if filter != "" {
			v.Set(name, filter)
		}
	}
	b, _, err := ev.c.do(ctx, request{"PUT", "/v1/event/fire/" + e.Name, v, e.Payload})
	if err != nil {
		return "", err
	}
	var fired apitypes.UserEvent
	if err := json.Unmarshal(b, &fired); err != nil {
		return "", fmt.Errorf("PUT /v1/event/fire/%s: decode response: %w", e.Name, err)
	}
	return fired.ID, nil
}

// List returns the most recent events that the agent has received, oldest first. If
// name is not empty, only events with that name are returned. If o.Index is set, List
// blocks until another event arrives.
func (ev Event) List(ctx context.Context, name string, o QueryOptions) (list []apitypes.UserEvent, meta QueryMeta, err error) {
	v := o.values()
	if name != "" {
		v.Set("name", name)
	}
	h, err := ev.c.get(ctx, "/v1/event/list", v, &list)
	return list, parseQueryMeta(h), err
}
