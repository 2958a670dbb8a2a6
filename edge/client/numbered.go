package client

import (
	"cmp"
	"crypto/rand"
	"errors"
	"math"
	"net/http"
	"slices"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/edge/client/machine"
)

// Each update names the previous unanswered update of its channel, and the server applies it only after
// that one. Updates can therefore be pipelined and repeated without changing their order. See "Numbered
// updates" in PROTOCOL.md.

// maxUpdates limits the updates of one channel that are in flight. Further calls wait.
const maxUpdates = 32

var errNotNumbered = errors.New("client: the node cannot detect a repeated update")

// codesOfState are the errors that the server returns only after it has looked for an earlier
// transmission of the update.
var codesOfState = []uint32{http.StatusConflict, http.StatusGone, http.StatusPreconditionFailed}

// numberUpdate prepares an update for a transmission on s. The caller must hold c.mu.
func (c *Client) numberUpdate(cmd *command, s *socket) error {
	q, u := &c.commands, cmd.m.GetUpdate()
	if cmd.isFenced = s.numbered.Load(); cmd.lost != nil && !cmd.isFenced {
		return errNotNumbered
	}
	if u.Number == 0 {
		if q.writer == "" || q.number == math.MaxUint32 {
			q.writer, q.number = rand.Text(), 0
		}
		q.number++
		u.Writer, u.Number = q.writer, q.number
		cmd.since = cmp.Or(c.replicaOf(u.Channel).Position(), new(clientv1.Position))
	}
	u.After = 0
	for _, earlier := range slices.Backward(cmd.lane.sent) {
		if previous := earlier.m.GetUpdate(); previous.GetWriter() == u.Writer {
			u.After = previous.Number
			break
		}
	}
	return nil
}

// handleUpdated finishes a numbered update, or repeats it if that is necessary and safe. An update whose
// response was lost fails with the error of that loss, unless the client learns whether it was applied.
// The caller must hold c.mu.
func (c *Client) handleUpdated(cmd *command, s *socket, m *clientv1.ServerMessage, err error) {
	q, u := &c.commands, cmd.m.GetUpdate()
	refused, isRefused := err.(*Error)
	switch {
	case err == nil:
		s.numbered.Store(m.GetUpdated().GetNumbered()) // the node may have been upgraded or rolled back in place
		cmd.lane.window = min(cmd.lane.window+1, maxUpdates)
		cmd.lane.streak++
		q.finish(cmd, m, nil)
	case !isRefused && s.numbered.Load():
		cmd.lost, u.RetrySince = cmp.Or(cmd.lost, err), cmd.since
		q.requeue(cmd)
	case !isRefused:
		q.finish(cmd, nil, cmp.Or(cmd.lost, err))
	case refused.Code == http.StatusTooEarly && u.After != 0:
		q.requeue(cmd)
	case cmd.lost == nil || slices.Contains(codesOfState, refused.Code):
		// The later updates in flight have to be sent again. This window keeps such repeats in proportion
		// to the successes, so that frequent failures do not use up the rate limit.
		cmd.lane.window, cmd.lane.streak = min(max(cmd.lane.streak, 1), maxUpdates), 0
		q.finish(cmd, nil, err)
	case refused.Temporary:
		cmd.notBefore = time.Now().Add(time.Duration(c.rand.Int64N(int64(machine.Backoff(min(cmd.repeats, 2))))))
		cmd.repeats++
		q.requeue(cmd)
	default:
		q.finish(cmd, nil, cmd.lost)
	}
}
