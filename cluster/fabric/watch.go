package fabric

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

const (
	// maxWatched is the maximum number of publications that can be queued for one Watch
	// call. Further publications are dropped.
	maxWatched = 1024
	// watchRate is the maximum number of publications that Watch reports per second. Any
	// additional publications are counted in WatchedPublication.Omitted.
	watchRate = 50
)

// WatchedPublication is a publication observed by Watch.
type WatchedPublication struct {
	Seq     uint64 // 0 if the channel has no history
	Time    time.Time
	From    *clientv1.Sender // nil if published by a backend
	Event   string
	Data    []byte
	Omitted int // number of preceding publications skipped by the rate limit
}

// Watch calls the show callback for each publication on a channel until ctx is done. It is
// intended for operators and does not count as a subscriber. The callback must not block.
// Errors are of type *status.Error.
func (f *Fabric) Watch(ctx context.Context, tenant, channel string, show func(WatchedPublication)) error {
	subject, bad := f.endpoint.Subjects.FireSubject(tenant, channel)
	if bad != nil {
		return bad
	}
	if f.history.Find(channel) != nil {
		subject = f.endpoint.Subjects.Live + tenant + "." + names.Subject(channel)
	}
	in := make(chan *nats.Msg, maxWatched)
	sub, err := f.endpoint.Control.Connection.ChanSubscribe(subject, in)
	if err != nil {
		return status.Unavailable("cannot watch " + subject + ": " + err.Error())
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only if the NATS connection is closed
	second, shown, omitted := time.Time{}, 0, 0
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-f.ctx.Done():
			return status.ErrStopping
		case m := <-in:
			if m.Header[history.HeaderPurge] != nil {
				continue
			}
			now := time.Now()
			if now.Sub(second) >= time.Second {
				second, shown = now, 0
			}
			shown++
			if shown > watchRate {
				omitted++
				continue
			}
			next := WatchedPublication{
				Time:    now,
				From:    bus.ReadSender(m.Header, f.endpoint.Log),
				Data:    m.Data,
				Omitted: omitted,
			}
			next.Event, _ = bus.ReadEvent(m.Header, f.endpoint.Log)
			if p, ok := streams.ReadMessage(m); ok {
				next.Seq = p.Seq
			}
			omitted = 0
			show(next)
		}
	}
}
