package centrifugoconfig

import (
	"cmp"
	"fmt"

	"hawser/proto/support/bytesize"
)

// These are Centrifugo's defaults. A node has the same message size, but a smaller queue.
const (
	defaultMessageBytes = 64 << 10
	defaultQueueBytes   = 1 << 20
)

// These are the ranges of a node's settings. TestLimits checks them against the node's validation.
const (
	maxChannels                      = 10_000
	maxConnections                   = 10_000_000
	maxUserSessions                  = 1_000_000
	minMessageBytes, maxMessageBytes = 128, 64 << 20
	minQueueBytes, maxQueueBytes     = 4 << 10, 256 << 20 // a larger queue requires edge.outbox_total_bytes
)

func (t *translation) translateLimits() {
	client := t.path("client.", "client_")
	if n := t.readLimit(client+"channel_limit", "edge.max_channels", 1, maxChannels); n > 0 {
		t.edge.add("max_channels", n)
	}
	if n := t.readLimit(client+"connection_limit", "edge.max_connections", 1, maxConnections); n > 0 {
		t.edge.add("max_connections", n)
	}
	message := t.readLimit(t.path("websocket.", "websocket_")+"message_size_limit", "edge.max_message_bytes",
		minMessageBytes, maxMessageBytes)
	if message > 0 {
		t.edge.add("max_message_bytes", sizeWord(message))
	}
	smallest := max(cmp.Or(message, defaultMessageBytes), minQueueBytes) // the queue must hold one message
	queue := t.readLimit(client+"queue_max_size", "edge.outbox_bytes", smallest, maxQueueBytes)
	t.edge.add("outbox_bytes", sizeWord(cmp.Or(queue, max(defaultQueueBytes, smallest))))
	t.translateUserLimit(client + "user_connection_limit")
}

func (t *translation) translateUserLimit(path string) {
	n := t.readLimit(path, "auth.max_sessions_per_user", 1, maxUserSessions)
	t.noteIfSet("auth.max_sessions_per_user applies to the whole cluster and closes the oldest session", path)
	if t.flag(t.path(personalSection, "user_personal_")+"single_connection") && t.hasPersonalChannel() {
		n = 1 // both products close the older connection with 3504
	}
	if n > 0 {
		t.auth.add("max_sessions_per_user", n)
	}
}

// readLimit returns a limit within the range of hawser's setting "key", or 0 if the limit is not set.
func (t *translation) readLimit(path, key string, low, high int) int {
	switch n := t.number(path); {
	case n == 0:
		return 0
	case n < 0: // Centrifugo enforces only positive limits
		t.note(path, fmt.Sprintf("%d means no limit, so %s was set to %d", n, key, high))
		return high
	default:
		return clamp(t, path, key, n, low, high)
	}
}

// clamp returns the nearest value that hawser's setting "key" accepts. If that is another value, it adds a note.
func clamp[T cmp.Ordered](t *translation, path, key string, value, low, high T) T {
	nearest := min(max(value, low), high)
	if nearest != value {
		t.note(path, fmt.Sprintf("%v is out of range, so %s was set to %v", value, key, nearest))
	}
	return nearest
}

func sizeWord(n int) word { return word(bytesize.Size(n).String()) }
