package node

import (
	"cmp"
	"context"
	"net"
	"sync/atomic"
	"time"

	"hawser/actors/ports"
	"hawser/cluster/detector"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/fabric/journal/losses"
	"hawser/edge/node/config"
	"hawser/edge/observe/host"
	"hawser/edge/observe/metrics"
	"hawser/edge/transport/ebpf"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// accounts is actors.Journal over the fabric's, which is opened after the
// actors and before the first client.
type accounts struct {
	journal atomic.Pointer[journal.Journal]
	probe   *ebpf.Probe // set before the first client; nil: none
}

var _ ports.Journal = (*accounts)(nil)

// Open implements actors.Journal.
func (a *accounts) Open(o ports.Opening, done func(error)) ports.Account {
	record := &clusterv1.JournalRecord{
		Tenant: o.Tenant, Session: o.Session, User: o.User, Generation: o.Generation, TimeMs: time.Now().UnixMilli(),
		Remote: o.Remote, ClientName: o.ClientName, ClientVersion: o.ClientVersion, Resumed: o.Resumed, From: o.From, AppClaims: o.Claims}
	if o.Restores != nil {
		a.journal.Load().Restore(o.Restores.(*journal.Ticket), record)
		done(nil)
		return o.Restores
	}
	ticket := a.journal.Load().Open(record, done)
	if ticket == nil {
		return nil // not a nil ticket in an interface
	}
	return ticket
}

// Closed implements actors.Journal.
func (a *accounts) Closed(account ports.Account, c ports.Closing) (trace string) {
	a.journal.Load().Shut(account.(*journal.Ticket), &clusterv1.JournalRecord{
		Tenant: c.Tenant, Session: c.Session, User: c.User, Generation: c.Generation, TimeMs: time.Now().UnixMilli(),
		Cause: uint32(cause.Of(c.Code).Code), End: uint32(c.End), LivedMs: c.Lived.Milliseconds(), AppClaims: c.Claims})
	if a.probe != nil && c.Socket != 0 {
		a.probe.Watch(c.Socket, account)
	}
	return ""
}

// keepsJournal reports whether a node of this configuration keeps accounts.
func keepsJournal(c config.Config) bool {
	return c.Journal.Mode != config.JournalOff && (c.NATS.URL != "" || c.NATS.JetStream)
}

// journalConfig is the configuration as package fabric has it.
func journalConfig(c config.Config) journal.Config {
	j := journal.DefaultConfig()
	j.Require, j.Wait, j.MaxAge, j.MaxBytes = c.Journal.Mode == config.JournalRequire, c.Journal.Wait, c.Journal.Age, int64(c.Journal.Bytes)
	j.Replicas, j.Queue, j.Events, j.EventRate = c.Journal.Replicas, c.Journal.Queue, c.Journal.Events, c.Journal.EventRate
	return j
}

// keeper is what the actors get; nil where no accounts are kept.
func (n *Node) keeper(cfg config.Config) ports.Journal {
	if !keepsJournal(cfg) {
		return nil
	}
	n.accounts = new(accounts)
	return n.accounts
}

// openJournal begins the account of this start.
func (n *Node) openJournal(cfg config.Config) error {
	if n.accounts == nil {
		return nil
	}
	c := journalConfig(cfg)
	c.OnFenced = func(incarnation uint64) {
		select {
		case n.fencedAt <- incarnation:
		default: // rebornLoop has one to look at
		}
	}
	j, err := n.fabric.OpenJournal(c)
	if err != nil {
		return err
	}
	n.accounts.journal.Store(j)
	j.Begin(n.member.Incarnation())
	return nil
}

func (n *Node) closeJournal() {
	if j := n.journal(); j != nil {
		n.closing("journal", j.Close)
	}
}

// openProbe has the kernel say what breaks the clients' connections, where this process
// may ask for it. The node does without as well.
func (n *Node) openProbe(cfg config.Config, clients net.Listener, m *metrics.Metrics) {
	if cfg.Edge.EBPF == "off" || !n.host.real() {
		return
	}
	p, err := ebpf.Open(ebpf.Config{Port: uint16(clients.Addr().(*net.TCPAddr).Port), Count: m.Broke, Tell: func(account any, how cause.Break) {
		n.journal().Explain(account.(*journal.Ticket), how)
	}})
	const message = "how connections end is known"
	if err != nil {
		n.log.Info(message, "backend", n.endBackend(), "lacks", "what breaks a connection once the node has closed it", "why", err.Error())
		return
	}
	n.probe = p
	if n.accounts != nil {
		n.accounts.probe = p
	}
	n.log.Info(message, "backend", n.endBackend(), "lacks", cmp.Or(p.Lacks(), "nothing"))
}

func (n *Node) closeProbe() {
	if n.probe != nil {
		n.probe.Close()
	}
}

// endBackend names what tells how connections end.
func (n *Node) endBackend() string {
	if n.probe == nil {
		return "tcp_info"
	}
	return "ebpf"
}

// breaksLost is 0 without a probe.
func (n *Node) breaksLost() uint64 {
	if n.probe == nil {
		return 0
	}
	return n.probe.Lost()
}

// journal is nil where no accounts are kept.
func (n *Node) journal() *journal.Journal {
	if n.accounts == nil {
		return nil
	}
	return n.accounts.journal.Load()
}

// rebornLoop gives this process a new incarnation when others have closed the
// accounts of the one before, until ctx ends.
func (n *Node) rebornLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case incarnation := <-n.fencedAt:
			if !n.skipTakenChapters(ctx, incarnation) {
				n.reborn(ctx, incarnation)
			}
		}
	}
}

// reborn begins anew after others closed this incarnation's accounts, unless
// the failure detector has told this node already that it was evicted. Where the
// ring has a later start, that is another process with this node's id: the next
// incarnation is taken, and this process is about to be replaced.
func (n *Node) reborn(ctx context.Context, incarnation uint64) {
	const grace = 3 * time.Second // three heartbeats
	if !ticks.Sleep(ctx, grace) || n.member.Incarnation() != incarnation || n.member.HasLeft() ||
		n.member.View().Node(n.member.Self).GetIncarnation() > incarnation {
		return
	}
	n.evicted("its accounts were closed")
	if err := n.member.Begin(ctx); err != nil {
		n.log.Error("the new incarnation is not registered yet; retrying", "node", n.member.Self, "err", err)
	}
}

// watchLosses tells the cluster of clients that are lost in the same way, until ctx ends.
func (n *Node) watchLosses(ctx context.Context, j *journal.Journal) {
	w := &host.Losses{Read: j.Losses, Leads: n.leader.IsHere, Log: n.lasting, Most: &n.alike, Tell: func(g losses.Group) {
		n.member.BroadcastEvent(detector.Event{Kind: detector.Losses, Node: g.Node(), Reason: g.String()}, n.shown.Event)
	}}
	w.Run(ctx)
}
