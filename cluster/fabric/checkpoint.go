package fabric

import (
	"context"
	"strconv"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/writes"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
)

// Checkpoint returns the end of a channel. If since is not nil, it also reads the stamps of the
// publications from that position on, or all stamps if the position is not in the current epoch.
// The result may come from a replica that lags, in which case PublishAfter rejects its position.
func (f *Fabric) Checkpoint(
	ctx context.Context,
	tenant, channel string,
	since *clientv1.Position,
) (*clusterv1.Checkpoint, error) {
	subject, bad := bus.ChannelSubject(f.endpoint.Subjects.Pub, tenant, channel)
	if bad != nil {
		return nil, bad
	}
	if f.states.Has(channel) {
		return f.readStateCheckpoint(ctx, tenant, channel, since)
	}
	if s := f.findStream(tenant, channel); s != nil {
		return f.history.Checkpoint(ctx, s, subject, since)
	}
	return new(clusterv1.Checkpoint), nil
}

func (f *Fabric) readStateCheckpoint(
	ctx context.Context,
	tenant, channel string,
	since *clientv1.Position,
) (*clusterv1.Checkpoint, error) {
	end, err := f.states.End(ctx, tenant, channel)
	c := &clusterv1.Checkpoint{Position: end}
	if err != nil || since == nil || since.Incarnation != "" {
		return c, err
	}
	oldest, err := f.states.ReadOldestTime(ctx, tenant, channel)
	if !oldest.IsZero() {
		c.OldestAgeMs = max(time.Since(oldest).Milliseconds(), 1)
	}
	return c, err
}

// PublishAfter is like Publish, but fails with error 412 unless the channel still ends at a position
// that Checkpoint or PublishAfter has returned. The stamp has the form WRITER:NUMBER, must be unique
// across channels, and is stored with the publication. The data must not change until done is called.
func (f *Fabric) PublishAfter(
	tenant, key, stamp string,
	after *clientv1.Position,
	p *clientv1.Publication,
	done func(*clientv1.Position, error),
) {
	if f.rules.MustHold(p.Channel) {
		f.holdPublication(tenant, p, done, func(p *clientv1.Publication) {
			f.publishStamped(tenant, key, stamp, after, p, done)
		})
		return
	}
	f.publishStamped(tenant, key, stamp, after, p, done)
}

func (f *Fabric) publishStamped(
	tenant, key, stamp string,
	after *clientv1.Position,
	p *clientv1.Publication,
	done func(*clientv1.Position, error),
) {
	o, bad := f.endpoint.Subjects.BuildPublication(tenant, p)
	if bad == nil {
		bad = f.rules.Check(p.Channel)
	}
	stream, epoch := f.findStream(tenant, p.Channel), ""
	if stream != nil {
		epoch, _ = stream.Current()
	}
	switch {
	case bad != nil:
		done(nil, bad)
	case f.states.Has(p.Channel):
		done(nil, errPublishToState)
	case stream == nil && after == nil:
		f.publishUnstored(tenant, p, o, done)
	case stream == nil || after == nil || after.Incarnation != epoch:
		done(nil, writes.ErrOvertaken)
	default:
		id := stamp
		if key != "" {
			id = writes.KeyID(tenant, p.Channel, key)
		}
		o.Subject = f.endpoint.Subjects.Pub + tenant + "." + names.Subject(p.Channel)
		o.AddHeader(jetstream.MsgIDHeader, id)
		o.AddHeader(history.HeaderStamp, stamp)
		o.AddHeader(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(after.Seq, 10))
		f.writer.Store(stream, o, done)
	}
}
