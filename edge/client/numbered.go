package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/edge/client/machine"
)

// maxWriters limits the updates of one channel that are in flight. Further calls wait.
const maxWriters = 32

// writers numbers a client's updates. Concurrent calls have no order, so each uses a writer of its own
// and never waits for another's response. Client.mu guards the fields.
type writers struct {
	prefix   string // random; empty until the first update
	number   uint32 // the last number of any writer with the prefix
	channels map[string]*channelWriters
}

// channelWriters exists while a channel has updates in progress.
type channelWriters struct {
	calls int
	room  chan struct{} // holds one element for each busy writer; never closed
	busy  [maxWriters]bool
}

// sendUpdate sends an update until it has a response or cannot safely be repeated.
func (c *Client) sendUpdate(ctx context.Context, u *clientv1.Update) (*clientv1.ServerMessage, error) {
	ctx, cancel := c.withCommandTimeout(ctx)
	defer cancel()
	m := &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Update{Update: u}}
	if len(u.Ops) == 1 && u.Ops[0].Ephemeral && u.IfPosition == nil {
		return c.sendEphemeral(ctx, m)
	}
	since, release, err := c.numberUpdate(ctx, u)
	if err != nil {
		return nil, err
	}
	defer release()
	answer, on, err := c.callOn(ctx, m)
	if err == nil { // the node may have been upgraded or rolled back in place
		on.numbered.Store(answer.GetUpdated().GetNumbered())
	}
	if !isLostResponse(on, err) {
		return answer, err
	}
	u.RetrySince = since
	return c.repeatUpdate(ctx, m, err)
}

// repeatUpdate sends an update again after its response was lost with the given error. It returns that
// error unless it learns whether the update was applied.
func (c *Client) repeatUpdate(ctx context.Context, m *clientv1.ClientMessage, lost error) (*clientv1.ServerMessage, error) {
	for attempt := 0; ; attempt++ {
		answer, on, err := c.callOn(ctx, m)
		var refused *Error
		switch isRefused := errors.As(err, &refused); {
		case err == nil, isRefused && slices.Contains(codesOfState, refused.Code):
			return answer, err
		case !isLostResponse(on, err) && (!isRefused || !refused.Temporary || on == nil):
			return nil, lost
		}
		if sleep(ctx, c.jitter(machine.Backoff(min(attempt, 2)))) != nil {
			return nil, lost
		}
	}
}

// codesOfState are the errors that the server returns only after it has looked for an earlier
// transmission of the update.
var codesOfState = []uint32{http.StatusConflict, http.StatusGone, http.StatusPreconditionFailed}

// isLostResponse reports whether an update was sent to a node that detects repeats, and the connection
// ended before the response arrived.
func isLostResponse(on *socket, err error) bool {
	_, disconnected := err.(*DisconnectError)
	return disconnected && on != nil && on.numbered.Load()
}

// numberUpdate gives u a writer, which the caller must release. It returns the value for retry_since.
func (c *Client) numberUpdate(ctx context.Context, u *clientv1.Update) (since *clientv1.Position, release func(), err error) {
	w := c.countUpdate(u.Channel, 1)
	select {
	case w.room <- struct{}{}:
	case <-ctx.Done():
		c.countUpdate(u.Channel, -1)
		return nil, nil, markUnsent(c.annotateError(context.Cause(ctx)))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	all := &c.writers
	if all.prefix == "" || all.number == math.MaxUint32 {
		all.prefix, all.number = rand.Text(), 0
	}
	all.number++
	i := slices.Index(w.busy[:], false)
	w.busy[i], u.Writer, u.Number = true, fmt.Sprint(all.prefix, i), all.number
	return cmp.Or(c.replicaOf(u.Channel).Position(), new(clientv1.Position)), func() {
		c.mu.Lock()
		w.busy[i] = false
		c.mu.Unlock()
		<-w.room
		c.countUpdate(u.Channel, -1)
	}, nil
}

// countUpdate adds n to the updates in progress on a channel.
func (c *Client) countUpdate(channel string, n int) *channelWriters {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.writers.channels[channel]
	if w == nil {
		w = &channelWriters{room: make(chan struct{}, maxWriters)}
		c.writers.channels[channel] = w
	}
	if w.calls += n; w.calls == 0 {
		delete(c.writers.channels, channel)
	}
	return w
}

// sleep waits for d, or returns an error when ctx ends.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
