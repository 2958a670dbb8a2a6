package backends

import (
	"errors"
	"testing"

	"hawser/cluster/fabric/status"
	"hawser/edge/backend/hooks"
)

// Clients can fill the queues, so a full queue must not count as an outage of the hook service.
func TestFullQueueIsNotAnOutage(t *testing.T) {
	for _, full := range []error{status.ErrRequestsFull, status.ErrPublishFull} {
		if f, _ := errors.AsType[*hooks.Failure](classifyNATSError(full)); f == nil || f.Reason != hooks.Busy {
			t.Errorf("%v: got %#v, want the reason busy", full, f)
		}
	}
}
