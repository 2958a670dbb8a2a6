package admin

import (
	"strconv"
	"time"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
)

// A request can wait in the socket of a node that hangs, long after its caller has given up. These headers let
// the caller prevent such a late execution, even if its own clock is wrong. Both hold Unix milliseconds.
const (
	headerTime     = "Hawser-Time"     // in every response: the time on the node's clock
	headerDeadline = "Hawser-Deadline" // in a request: the time after which no node may start it
)

// checkDeadline refuses a request whose deadline has passed.
func (c *call) checkDeadline() *api.Error {
	header := c.r.Header.Get(headerDeadline)
	if header == "" {
		return nil
	}
	ms, err := strconv.ParseInt(header, 10, 64)
	if err != nil {
		return api.Errorf(api.ReasonBadRequest, "%s is %q, but must be a Unix time in milliseconds",
			headerDeadline, access.Clip(header))
	}
	if late := c.s.deps.Now().Sub(time.UnixMilli(ms)); late > 0 {
		return api.Errorf(api.ReasonDeadlinePassed, "the request reached %s %v after its deadline, so nothing was "+
			"changed; if this happens again, compare the clocks of the nodes",
			c.s.cfg.NodeID, late.Round(time.Millisecond))
	}
	return nil
}
