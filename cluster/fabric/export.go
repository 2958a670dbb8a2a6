package fabric

import (
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/trace"
)

// headerExported marks a publication that its node has already passed to Export.Send.
const headerExported = "Hw-Exported"

// An Export receives a copy of each publication on selected channels without history. One node of
// the cluster exports each publication. It is the node that accepted the publication or, if a
// backend sent the publication through NATS, the node that Config.Forward selects.
type Export struct {
	// Selects reports whether a channel is exported, which requires a class with Broadcast.
	// Its results may change only in Rules.Activate.
	Selects func(channel string) bool
	// Send is called in the order of each publisher's publications. It must not block or retain p.
	Send func(tenant string, p *clientv1.Publication)
	// Lost is called if publications of backends may not have been passed to Send, because no node
	// was forwarding or the forwarding node was too slow. It must not block.
	Lost func()
}

func (e *Export) selects(channel string) bool { return e != nil && e.Selects(channel) }

// exportSubjects returns the subjects on which the forwarding node finds the publications of
// backends. Publications on hw.pub arrive there after they have been forwarded.
func (f *Fabric) exportSubjects(classes history.Classes) (subjects []string) {
	if f.cfg.Export == nil {
		return nil
	}
	for _, class := range classes {
		if filter, _ := class.SubjectFilter(); class.Broadcast {
			subjects = append(subjects, f.subjects.Fire+"*."+filter)
		}
	}
	return subjects
}

// pushAndExport queues a publication on a channel without history. The message o must encode p.
func (f *Fabric) pushAndExport(tenant string, p *clientv1.Publication, o bus.Outgoing) *status.Error {
	if !f.cfg.Export.selects(p.Channel) {
		return f.publisher.Push(o)
	}
	o.AddHeader(headerExported, "1")
	err := f.publisher.Push(o)
	if err == nil {
		f.cfg.Export.Send(tenant, p)
	}
	return err
}

// exportFromBackend reports whether m is a correctly addressed publication on an exported channel.
// In that case it exports m, unless the node that published m has already exported it.
func (f *Fabric) exportFromBackend(m *nats.Msg) bool {
	if f.cfg.Export == nil || !strings.HasPrefix(m.Subject, f.subjects.Fire) {
		return false
	}
	k, tenant, channel := f.subjects.Parse(m.Subject)
	if k != bus.KindFire || !f.cfg.Export.Selects(channel) {
		return false
	}
	if m.Header[headerExported] == nil {
		f.cfg.Export.Send(tenant, f.readPublication(channel, m))
	}
	return true
}

// exporterState changes whenever the forwarding node may have missed publications. It is the zero
// value on the other nodes.
type exporterState struct {
	active     bool
	reconnects uint64
	dropped    int
}

// checkExport calls Export.Lost if this node may have missed publications of backends since the last
// check. Taking over from a node that has recently announced itself is not a loss, because that node
// keeps forwarding until the takeover is complete.
func (f *Fabric) checkExport(now time.Time) {
	if f.cfg.Export == nil {
		return
	}
	s := &f.strays
	before := s.exporting
	if s.exporting = (exporterState{}); len(s.subs) == 0 {
		return
	}
	s.exporting = exporterState{active: true, reconnects: f.lanes[0].Link.Connection.Stats().Reconnects}
	for _, sub := range s.subs {
		if n, err := sub.Dropped(); err == nil {
			s.exporting.dropped += n
		}
	}
	hasPredecessor := now.Sub(time.Unix(0, s.heardAt.Load())) < 2*strayAnnounceInterval
	if s.exporting != before && (before.active || !hasPredecessor) {
		f.cfg.Export.Lost()
	}
}

// readPublication converts a message on hw.fire.
func (f *Fabric) readPublication(channel string, m *nats.Msg) *clientv1.Publication {
	p := &clientv1.Publication{Channel: channel, FromClient: bus.IsFromClient(m.Header), Data: m.Data}
	p.Traceparent, p.Tracestate = trace.Split(bus.ReadTrace(m.Header))
	p.Sender, p.Tags = bus.ReadHeaders(m.Header, f.limitedLog)
	p.Event, p.ExcludeSession = bus.ReadEvent(m.Header, f.limitedLog)
	return p
}

// An Import is a publication that another cluster has exported.
type Import struct {
	Tenant      string
	Publication *clientv1.Publication
	// Delay is a lower bound for the time since the publication was sent, or 0. See LateReceiver.
	Delay time.Duration
}

// DeliverImports passes publications to this node's Receiver, with the same validation as if they
// had arrived on hw.fire. They do not enter NATS, so they are never exported again. DeliverImports
// blocks until the Receiver has returned, and reports how many publications it rejected because
// they are invalid or their channels are not selected by Config.Export.
func (f *Fabric) DeliverImports(imports []Import) (rejected int) {
	byLane, delays := map[*bus.Lane][]*nats.Msg{}, map[*bus.Lane][]time.Duration{}
	for _, in := range imports {
		o, bad := f.buildPublication(in.Tenant, in.Publication)
		if bad != nil || !f.cfg.Export.selects(in.Publication.Channel) {
			rejected++
			continue
		}
		if n := f.lanes.Of(o.Subject); n.HasInterest(o.Subject) {
			o.AddHeader(headerExported, "1") // also moves the other fields into o.Header
			byLane[n] = append(byLane[n], &nats.Msg{Subject: o.Subject, Header: o.Header, Data: o.Data})
			delays[n] = append(delays[n], in.Delay)
		}
	}
	var lanes sync.WaitGroup
	for n, messages := range byLane {
		lanes.Add(1)
		if !n.Post(func() {
			defer lanes.Done()
			for i, m := range messages {
				f.dispatch(n, m, delays[n][i])
			}
		}) {
			lanes.Done()
		}
	}
	lanes.Wait()
	return rejected
}
