package admin

import (
	"sync/atomic"

	"hawser/cluster/admin/api"
)

// Limits on the number of concurrent requests of each kind on one node. See gate.
const (
	maxJoins        = 64 // does not apply to callers with the operator or admin role
	maxSimulations  = 1
	maxJournalReads = 4 // each of these requests may scan the whole journal
)

// gate limits the concurrency of requests that are expensive or unauthenticated. Requests
// over the limit fail with 429 too_many_requests.
type gate struct {
	kind  string
	limit int64
	open  atomic.Int64
}

// enter reserves a slot for a request. The caller must call leave to release it.
func (g *gate) enter() (leave func(), err error) {
	if g.open.Add(1) > g.limit {
		g.open.Add(-1)
		return nil, api.Errorf(api.ReasonTooManyRequests, "this node allows at most %d concurrent %s; retry later, or use another node", g.limit, g.kind)
	}
	return func() { g.open.Add(-1) }, nil
}
