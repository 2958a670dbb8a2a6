package fabric

import (
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/absence"
	"hawser/cluster/fabric/peers"
)

// Absence returns the watch that decides whether the node may have missed the removal of a user.
func (f *Fabric) Absence() *absence.Watch { return f.absence }

func (f *Fabric) newAbsence() *absence.Watch {
	return absence.New(f.ctx, absence.Config{
		Self:        peers.ID{Node: f.cfg.NodeID, Process: f.endpoint.Process},
		Start:       f.peers.table.Start(),
		Interval:    f.cfg.CanaryInterval,
		Timeout:     f.cfg.CanaryTimeout,
		IsAccepting: func() bool { return f.peers.Err() == nil },
	})
}

// noticeSender must be called before a lane delivers m. After a broken link, the lanes may be ahead of the peer heartbeats.
func (f *Fabric) noticeSender(m *nats.Msg) {
	if f.absence.IsBehind() {
		f.absence.Notice(f.live.SenderOf(m))
	}
}
