package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"hawser/actors/ports"
	"hawser/edge/node/config"
	"hawser/proto/cause"
	"hawser/sim/event"
)

// journal is the account of all connections, as applications hear of it. Its
// stream is taken for granted; that the accounts of a dead node are closed by
// others is what counts here.
type journal struct {
	w    *world
	open map[string]*account
	next int
}

// account is one connection's.
type account struct {
	ports.Speaker
	key         string
	node        string
	incarnation uint64 // start of the node
	written     bool   // its opening is in the journal
	over        string // how it ended before that; "" while it has not
}

// nodeJournal is the journal at one node.
type nodeJournal struct {
	*journal
	n *member
}

func (j *journal) of(n *member) nodeJournal { return nodeJournal{j, n} }

// keeper is what the actors of n get: nil with journal.mode off.
func (j *journal) keeper(n *member) ports.Journal {
	if j.w.cfg.Journal.Mode == config.JournalOff {
		return nil
	}
	return j.of(n)
}

var _ ports.Journal = nodeJournal{}

// patience is how long a client waits for its account, journal.mode prefer.
const patience = time.Second

// Open implements actors.Journal.
func (d nodeJournal) Open(o ports.Opening, done func(error)) ports.Account {
	if o.Restores != nil {
		d.restore(o.Restores.(*account))
		done(nil)
		return o.Restores
	}
	d.next++
	a := &account{Speaker: o.Speaker, key: fmt.Sprintf("%08d", d.next), node: d.n.id, incarnation: d.n.start}
	answered := false
	answer := func() {
		if !answered {
			answered = true
			done(nil)
		}
	}
	d.n.unwritten = append(d.n.unwritten, a)
	wire{d.n}.say(func(*link) { d.write(a) })
	wire{d.n}.RoundTrip(answer)
	d.w.after(patience, d.n.life, answer)
	return a
}

// restore opens an account again that was closed as node_lost.
func (d nodeJournal) restore(a *account) {
	if a.incarnation == d.n.start {
		return
	}
	a.incarnation = d.n.start
	if a.written && d.open[a.key] != a {
		a.written = false
		d.n.unwritten = append(d.n.unwritten, a)
		wire{d.n}.say(func(*link) { d.write(a) })
	}
}

// catchUp writes what was lost with the last connection to NATS.
func (d nodeJournal) catchUp() {
	d.n.unwritten = slices.DeleteFunc(d.n.unwritten, func(a *account) bool { return a.written })
	for _, a := range d.n.unwritten {
		wire{d.n}.say(func(*link) { d.write(a) })
	}
}

// write has the journal know of a connection.
func (j *journal) write(a *account) {
	if a.written {
		return
	}
	a.written = true
	j.open[a.key] = a
	j.w.tell(event.Event{Kind: event.JournalOpened, Session: a.Session, Node: a.node, N: int64(a.Generation)})
	if a.over != "" {
		j.close(a, a.over)
	}
}

// Closed implements actors.Journal.
func (d nodeJournal) Closed(of ports.Account, c ports.Closing) (trace string) {
	a := of.(*account)
	if a.over = c.Code.String(); a.written {
		d.close(a, a.over)
	}
	return ""
}

func (j *journal) close(a *account, why string) {
	if j.open[a.key] != a {
		return
	}
	delete(j.open, a.key)
	j.w.tell(event.Event{Kind: event.JournalClosed, Session: a.Session, Node: a.node, N: int64(a.Generation), Cause: why})
}

// bury closes what a dead start of a node has left open.
func (j *journal) bury(node string, incarnation uint64) {
	left := slices.Collect(maps.Values(j.open))
	slices.SortFunc(left, func(a, b *account) int { return cmp.Compare(a.key, b.key) })
	for _, a := range left {
		if a.node == node && a.incarnation <= incarnation {
			j.close(a, cause.NodeLost.String())
		}
	}
}
