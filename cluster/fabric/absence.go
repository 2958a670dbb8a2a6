package fabric

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/absence"
	"hawser/cluster/fabric/peers"
	"hawser/cluster/fabric/streams"
)

// Absence returns the watch that decides whether the node may have missed the removal of a user.
func (f *Fabric) Absence() *absence.Watch { return f.absence }

func (f *Fabric) newAbsence() *absence.Watch {
	return absence.New(f.ctx, absence.Config{
		Self:     peers.ID{Node: f.cfg.NodeID, Process: f.endpoint.Process},
		Start:    f.peers.table.Start(),
		Interval: f.cfg.CanaryInterval,
		Timeout:  f.cfg.CanaryTimeout,
	})
}

// CheckMajority returns an error if the node's NATS server may be cut off from most other servers. Only the JetStream
// leader responds to its request. NATS without JetStream has no such evidence, and is assumed to be whole.
func (f *Fabric) CheckMajority(ctx context.Context, timeout time.Duration) error {
	api, err := streams.NewJetStream(f.endpoint.Control.Connection, f.cfg.JetStreamDomain)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err = api.AccountInfo(ctx)
	if errors.Is(err, jetstream.ErrJetStreamNotEnabled) || errors.Is(err, jetstream.ErrJetStreamNotEnabledForAccount) {
		return nil
	}
	return err
}

// noticeSender must be called before a lane delivers m. After a broken link, the lanes may be ahead of the peer heartbeats.
func (f *Fabric) noticeSender(m *nats.Msg) {
	if f.absence.IsBehind() {
		f.absence.Notice(f.live.SenderOf(m))
	}
}
