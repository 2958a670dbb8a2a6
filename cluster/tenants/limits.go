package tenants

import (
	"errors"
	"fmt"
	"strconv"

	"hawser/proto/support/bytesize"
)

// The smallest limits on stored data.
const (
	minHistoryBytes = 64 << 10
	minStateBytes   = 8 << 20
)

// Limits holds a tenant's limits for the whole cluster. Zero means no limit.
type Limits struct {
	// Connections limits the authenticated client connections.
	Connections int64 `json:"connections,omitempty"`
	// MessagesPerSecond limits publications, state updates, RPCs and direct messages.
	MessagesPerSecond int64 `json:"messages_per_second,omitempty"`
	// HistoryBytes and StateBytes cap the settings of the same names in every channel rule.
	HistoryBytes int64 `json:"history_bytes,omitempty"`
	StateBytes   int64 `json:"state_bytes,omitempty"`
}

// Of returns the limit with the given name. It returns 0 if that limit is not set or is not a field of l.
func (l Limits) Of(name string) int64 {
	switch name {
	case LimitConnections:
		return l.Connections
	case LimitMessages:
		return l.MessagesPerSecond
	case LimitHistoryBytes:
		return l.HistoryBytes
	case LimitStateBytes:
		return l.StateBytes
	}
	return 0
}

func (t *Tenant) validateLimits() error {
	count := func(n int64) string { return strconv.FormatInt(n, 10) }
	size := func(n int64) string { return bytesize.Size(n).String() }
	check := func(name string, least int64, format func(int64) string) error {
		if value := t.Limits.Of(name); value != 0 && value < least {
			return fmt.Errorf("limits.%s is %s: must be at least %s, or 0 for no limit", name, format(value), format(least))
		}
		return nil
	}
	return errors.Join(check(LimitConnections, 1, count), check(LimitMessages, 1, count),
		check(LimitHistoryBytes, minHistoryBytes, size), check(LimitStateBytes, minStateBytes, size))
}
