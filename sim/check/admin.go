package check

import (
	"strings"
	"time"

	"hawser/sim/event"
)

// admin checks invariant I9: admin operations are linearizable. The checker does not need
// to search through possible orderings of the operations, because the ring version only
// increases and each change creates a unique version. Instead, whenever a request is sent,
// the checker records the highest version returned so far. The response to that request
// must not contain an older version.
type admin struct {
	*runState
	*verdict
	pending  map[string]adminRequest // pending requests by operation ID
	newest   adminResponse
	creators map[uint64]string // maps each ring version to the ID of the operation that created it
}

// adminRequest is an admin request that is awaiting its response.
type adminRequest struct {
	text  string
	floor adminResponse // of the responses received before this request was sent, the one with the highest ring version
}

// adminResponse records a ring version and the operation that returned it.
type adminResponse struct {
	version uint64
	id      string
}

func newAdmin(s *runState, v *verdict) Checker {
	return &admin{runState: s, verdict: v, pending: make(map[string]adminRequest), creators: make(map[uint64]string)}
}

func (c *admin) Observe(e *event.Event) {
	switch e.Kind {
	case event.AdminInvoked:
		c.pending[e.ID] = adminRequest{e.Text, c.newest}
	case event.AdminAnswered:
		q, known := c.pending[e.ID]
		delete(c.pending, e.ID)
		if !known || !e.OK || e.Seq == 0 || strings.Contains(q.text, "stale") {
			return
		}
		c.countChecks(1)
		c.checkResponse(e, q)
		if e.Seq > c.newest.version {
			c.newest = adminResponse{e.Seq, e.ID}
		}
	}
}

func (c *admin) checkResponse(e *event.Event, q adminRequest) {
	reads := strings.HasPrefix(q.text, "read")
	switch {
	case e.Seq < q.floor.version, !reads && e.Seq == q.floor.version:
		c.recordViolation("%s (%s) returned ring version %d, but %s had returned version %d before the request was sent", e.ID, q.text, e.Seq, q.floor.id, q.floor.version)
	case reads:
	case c.creators[e.Seq] != "":
		c.recordViolation("%s (%s) created ring version %d, but %s had already created that version", e.ID, q.text, e.Seq, c.creators[e.Seq])
	default:
		c.creators[e.Seq] = e.ID
	}
}

// Finish implements Checker.
func (*admin) Finish(time.Duration) {}
