package journaling

import (
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/actors/ports"
	"hawser/cluster/fabric/journal"
	"hawser/edge/node/config"
	"hawser/edge/transport/ebpf"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	pausev1 "hawser/proto/support/pause/v1"
)

// Recorder adapts the cluster's session journal to the ports.Journal interface. The
// underlying journal is opened after the actor system, but before the first client
// connects. The zero value is ready to use.
type Recorder struct {
	journal atomic.Pointer[journal.Journal]
	probe   *ebpf.Probe // set before the first client connects; nil without eBPF
}

var _ ports.Journal = (*Recorder)(nil)

// Journal returns the session journal, or nil if it is disabled or not open yet.
func (a *Recorder) Journal() *journal.Journal { return a.journal.Load() }

// Port returns the journal for the actor system, or nil if cfg disables the journal.
func (a *Recorder) Port(cfg config.Config) ports.Journal {
	if !IsEnabled(cfg) {
		return nil
	}
	return a
}

// Begin starts the segment for a new incarnation number, if the journal is open.
func (a *Recorder) Begin(incarnation uint64) {
	if j := a.Journal(); j != nil {
		j.Begin(incarnation)
	}
}

// Open implements ports.Journal.
func (a *Recorder) Open(o ports.OpenRecord, done func(error)) ports.JournalHandle {
	record := &clusterv1.JournalRecord{
		Tenant:        o.Tenant,
		Session:       o.Session,
		User:          o.User,
		Generation:    o.Generation,
		TimeMs:        time.Now().UnixMilli(),
		Remote:        o.Remote,
		ClientName:    o.ClientName,
		ClientVersion: o.ClientVersion,
		Resumed:       o.Resumed,
		From:          o.From,
		AppClaims:     o.Claims,
		Protocol:      o.Protocol,
	}
	if o.Resumed && !o.AcceptedAt.IsZero() {
		record.LivedMs = time.Since(o.AcceptedAt).Milliseconds()
	}
	if o.Restores != nil {
		a.journal.Load().Restore(o.Restores.(*journal.Ticket), record)
		done(nil)
		return o.Restores
	}
	ticket := a.journal.Load().RecordOpen(record, done)
	if ticket == nil {
		return nil // avoid a typed nil in the interface
	}
	return ticket
}

// SignedIn implements ports.Journal.
func (a *Recorder) SignedIn(account ports.JournalHandle, o ports.OpenRecord) {
	a.journal.Load().RecordSignIn(account.(*journal.Ticket), &clusterv1.JournalRecord{
		Tenant:     o.Tenant,
		Session:    o.Session,
		User:       o.User,
		Generation: o.Generation,
		TimeMs:     time.Now().UnixMilli(),
		AppClaims:  o.Claims,
		Protocol:   o.Protocol,
	})
}

// Closed implements ports.Journal.
func (a *Recorder) Closed(account ports.JournalHandle, c ports.CloseRecord) (trace string) {
	a.journal.Load().RecordClose(account.(*journal.Ticket), &clusterv1.JournalRecord{
		Tenant:        c.Tenant,
		Session:       c.Session,
		User:          c.User,
		Generation:    c.Generation,
		TimeMs:        time.Now().UnixMilli(),
		Cause:         uint32(cause.Of(c.Code).Code),
		ClientCode:    uint32(c.ClientCode),
		End:           uint32(c.End),
		LivedMs:       c.Lived.Milliseconds(),
		AppClaims:     c.Claims,
		Unestablished: c.Unestablished,
		Protocol:      c.Protocol,
	})
	if a.probe != nil && c.Socket != 0 {
		a.probe.Watch(c.Socket, account)
	}
	return ""
}

// ExportHandle encodes the handle of a connection for the node's next process.
func (a *Recorder) ExportHandle(h ports.JournalHandle) []byte {
	if h == nil {
		return nil
	}
	b, _ := proto.Marshal(&pausev1.Handle{Ticket: a.journal.Load().ExportTicket(h.(*journal.Ticket))}) // bytes cannot fail to encode
	return b
}

// ImportHandle decodes the result of ExportHandle. It returns nil if the connection is not in
// the journal.
func (a *Recorder) ImportHandle(b []byte) ports.JournalHandle {
	var handle pausev1.Handle
	if proto.Unmarshal(b, &handle) != nil {
		return nil
	}
	if ticket := a.journal.Load().ImportTicket(handle.GetTicket()); ticket != nil {
		return ticket
	}
	return nil // avoid a typed nil in the interface
}
