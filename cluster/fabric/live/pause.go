package live

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	livev1 "hawser/proto/support/live/v1"
	pausev1 "hawser/proto/support/pause/v1"
	"hawser/proto/support/ticks"
)

// This file passes a node's positions to its next process, so that it can fetch the messages of an in-place upgrade's
// pause from their origins. It also passes the node's retained messages, which other paused nodes may need.

const (
	// catchUpPoll is how often CatchUp checks the lanes.
	catchUpPoll = 2 * time.Millisecond
	// mergeWait is how long a silent origin can delay the messages of the others.
	mergeWait = 2 * time.Second
)

var (
	errLanesChanged = errors.New("the number of NATS connections has changed")
	errSilentOrigin = errors.New("a node that may have accepted some of them has not responded in time")
)

// IsBehind reports whether the node is between BeginPause and the end of CatchUp in its next process. Its peer heartbeats
// must announce this, so that no other node responds "gone" for one of its sessions.
func (d *Delivery) IsBehind() bool { return d.isBehind.Load() }

// BeginPause makes Finish return the positions. Unless RepairsAll is true, a stand-in must record the
// unnumbered messages.
func (d *Delivery) BeginPause() { d.isBehind.Store(true) }

// Finish must be called after the lanes have stopped. After BeginPause, it returns their positions. Otherwise,
// it records the messages that are still missing as losses.
func (d *Delivery) Finish() (positions []*livev1.Progress) {
	for _, l := range d.lanes {
		if d.IsBehind() {
			positions = append(positions, l.tracker.Export(l.UsedLessThan, time.Now()))
		} else {
			l.tracker.Abandon()
		}
	}
	return positions
}

// ExportSender returns the retained messages for Config.Sender, or nil if the node numbers no messages. It must be
// called after Close, and Leave must not have been called.
func (d *Delivery) ExportSender() *pausev1.Sender {
	if d.sender == nil {
		return nil
	}
	return d.sender.Export(time.Now())
}

// Origin returns the sender ID that this process has inherited through an in-place upgrade, and the sender's uptime
// when this process started. It returns zero values after a normal start.
func (d *Delivery) Origin() (name string, inherited time.Duration) {
	if d.origin == d.endpoint.Process {
		return "", 0
	}
	_, start := d.sender.Origin()
	return d.origin, d.cfg.Start.Sub(start)
}

// Import continues from the positions of the previous process. It must be called before the NATS connections are
// opened, and be followed by CatchUp. No numbered message is delivered in between.
func (d *Delivery) Import(positions []*livev1.Progress) {
	if len(positions) != len(d.lanes) {
		return
	}
	for i, l := range d.lanes {
		l.tracker.Import(positions[i])
		d.isBehind.Store(true)
	}
}

// CatchUp fetches the messages of the pause. The subscriptions of the previous process must have been restored. If ctx
// ends first, the lanes continue in the background. An error explains why messages may be missing.
func (d *Delivery) CatchUp(ctx context.Context) error {
	if !d.IsBehind() {
		d.RecordLossOfAll()
		return errLanesChanged
	}
	defer d.isBehind.Store(false)
	for _, l := range d.lanes {
		l.Call(l.resume)
	}
	mergeEnds := time.Now().Add(mergeWait)
	_ = ticks.Await(ctx, catchUpPoll, func() bool { // the lanes are asked again below
		isDone := true
		for _, l := range d.lanes {
			l.Call(func() { isDone = l.advance(mergeEnds) && isDone })
		}
		return isDone
	})
	hasCaughtUp := true
	for _, l := range d.lanes {
		l.Call(func() {
			l.endMerge()
			hasCaughtUp = l.tracker.HasCaughtUp() && hasCaughtUp
		})
	}
	if !hasCaughtUp {
		return errSilentOrigin
	}
	return nil
}

// resume asks for the messages of the pause, and begins to merge them. Like the next two methods, it must be
// called on the lane's dispatch goroutine.
func (l *lane) resume() {
	l.merge = &merge{
		sentAt:  l.tracker.SentAt,
		deliver: func(m *nats.Msg, age time.Duration) { l.delivery.cfg.Dispatch(l.Lane, m, age) },
	}
	l.tracker.Resume(time.Now())
}

// advance delivers the merged messages that are due, and reports whether the lane has delivered all
// messages of the pause.
func (l *lane) advance(mergeEnds time.Time) bool {
	now, hasCaughtUp := time.Now(), l.tracker.HasCaughtUp()
	isDue := hasCaughtUp || now.After(mergeEnds)
	if l.merge != nil && isDue {
		isFinished := l.merge.release(now)
		if isFinished {
			l.merge = nil
		}
	}
	return hasCaughtUp && l.merge == nil
}

func (l *lane) endMerge() {
	if l.merge != nil {
		l.merge.flush(time.Now())
		l.merge = nil
	}
}

// Skip keeps the lanes from fetching messages that are delivered in another way. It returns when they will not.
func (d *Delivery) Skip(messages []*pausev1.Message) {
	for _, l := range d.lanes {
		l.Call(func() {
			now := time.Now()
			for _, m := range messages {
				l.tracker.Skip(string(m.GetSubject()), string(m.GetReply()), now)
			}
		})
	}
}
