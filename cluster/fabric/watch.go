package fabric

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
)

const (
	// maxWatched is how many publications may wait for the one that watches a channel.
	// Overflow: NATS drops the newest.
	maxWatched = 1024
	// watchRate is how many a second are shown. Overflow: Watched.Omitted.
	watchRate = 50
)

// Watched is a publication on its way to the subscribers of a channel.
type Watched struct {
	Seq     uint64 // 0 without history
	Time    time.Time
	From    *clientv1.Sender // nil: the application
	Data    []byte
	Omitted int // publications before it that came too fast to be shown
}

// Watch shows what is published to a channel, until ctx ends: for an operator to look at, who
// does not count as a subscriber. show must not block. Errors are *Error.
func (f *Fabric) Watch(ctx context.Context, tenant, channel string, show func(Watched)) error {
	subject, bad := f.subjects.FireSubject(tenant, channel)
	if bad != nil {
		return bad
	}
	if f.history.Find(channel) != nil {
		subject = f.subjects.Live + tenant + "." + channel
	}
	in := make(chan *nats.Msg, maxWatched)
	sub, err := f.control.Connection.ChanSubscribe(subject, in)
	if err != nil {
		return status.Unavailable("cannot watch " + subject + ": " + err.Error())
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only when the link is closed
	second, shown, omitted := time.Time{}, 0, 0
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-f.ctx.Done():
			return status.ErrStopping
		case m := <-in:
			now := time.Now()
			if now.Sub(second) >= time.Second {
				second, shown = now, 0
			}
			if shown++; shown > watchRate {
				omitted++
				continue
			}
			next := Watched{Time: now, From: bus.ReadSender(m.Header, f.limit), Data: m.Data, Omitted: omitted}
			if p, ok := streams.ReadMessage(m); ok {
				next.Seq = p.Seq
			}
			omitted = 0
			show(next)
		}
	}
}
