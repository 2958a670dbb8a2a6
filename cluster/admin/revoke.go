package admin

import (
	"context"
	"net/http"
	"sync"
	"time"

	"hawser/cluster/admin/api"
	"hawser/proto/support/ticks"
)

// accessCheckInterval is how often the credentials of a long request are checked again.
const accessCheckInterval = 250 * time.Millisecond

// runWhileAuthorized is like run, but ends a stream, a transfer or a long poll as soon as its caller
// loses the required role.
func (c *call) runWhileAuthorized() (any, error) {
	if !c.op.long && c.waitParam() == 0 {
		return c.run()
	}
	credentials := &http.Request{Header: c.r.Header.Clone(), TLS: c.r.TLS}
	ctx, cancel := context.WithCancelCause(c.r.Context())
	c.r = c.r.WithContext(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() {
		for ticks.Sleep(ctx, accessCheckInterval) {
			if _, err := c.s.authorize(credentials, c.op.role); err != nil {
				cancel(err)
				control := http.NewResponseController(c.w) // interrupts a transfer that has stalled
				_ = control.SetReadDeadline(time.Now())    // test recorders do not support deadlines
				_ = control.SetWriteDeadline(time.Now().Add(writeGrace))
			}
		}
	})
	value, err := c.run()
	if refusal, revoked := context.Cause(ctx).(*api.Error); revoked && (err != nil || !c.op.isWrite()) { // a change that has succeeded is reported as such
		return nil, refusal
	}
	return value, err
}
