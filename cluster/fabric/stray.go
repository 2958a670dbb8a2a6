package fabric

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/proto/support/ticks"
)

const (
	// strayQueue is the queue group of the nodes that pass strays on. There is one,
	// but for a moment when another takes over.
	strayQueue = "hawser-forward"
	// strayCheck is how often a node looks whether it is the one.
	strayCheck = 200 * time.Millisecond
	// strayLinger is how long a node goes on after it is not, at most: until then the
	// next one says that it has begun, unless that is lost.
	strayLinger = 5 * time.Second
	// strayBegun is where it says so, each strayTold: a Tell.
	strayBegun = "stray.begun"
	strayTold  = time.Second
	// headerForwarded marks what was passed on: nodes whose rules differ must not
	// send it to and fro.
	headerForwarded = "Hw-Forwarded"
)

// strays passes on what is published to the other subject of its channel: to
// hw.fire of a channel with history, whose nodes listen to what the stream gives
// out, or to hw.pub of one without. So publishers need not know which is which.
// One node does it for all, to keep the order of each publisher. It belongs to
// strayLoop.
type strays struct {
	// Immutable after newFabric.
	subjects []string
	kick     chan struct{} // capacity 1; never closed

	// Owned by strayLoop.
	subs  []*nats.Subscription
	since time.Time // when this node was last the one that passes on
	told  time.Time // when it said so last

	relieved atomic.Bool // another node has begun since
}

// straySubjects are where strays come, and nothing else. Where a pattern has
// channels of both sorts their traffic would come too, so such strays come on a
// subject of their own: see mapStrays.
func (f *Fabric) straySubjects() (subjects []string) {
	classes := f.cfg.Classes
	for i, class := range classes {
		switch {
		case classes.Mixed(i):
			subjects = append(subjects, f.subjects.Stray+">")
		case class.History:
			subjects = append(subjects, f.subjects.Fire+"*."+class.Pattern)
		default:
			subjects = append(subjects, f.subjects.Pub+"*."+class.Pattern)
		}
	}
	slices.Sort(subjects)
	return slices.Compact(subjects)
}

// strayLoop follows Config.Forward.
func (f *Fabric) strayLoop(ctx context.Context) {
	ticker := ticks.New(strayCheck)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-f.strays.kick:
		}
		if err := f.followStrays(time.Now()); err != nil {
			f.limit.Warn("publications to the other subject of their channel are lost: this node cannot listen for them", "err", err)
		}
	}
}

// followStrays begins or ends to take strays.
func (f *Fabric) followStrays(now time.Time) error {
	s := &f.strays
	mine := f.cfg.Forward == nil || f.cfg.Forward()
	if mine {
		s.since = now
		s.relieved.Store(false)
	}
	switch {
	case mine && len(s.subs) == 0 && len(s.subjects) > 0:
		for _, subject := range s.subjects {
			sub, err := f.lanes[0].Link.Connection.ChanQueueSubscribe(subject, strayQueue, f.lanes[0].In)
			if err != nil {
				return err
			}
			s.subs = append(s.subs, sub)
		}
	case !mine && len(s.subs) > 0 && (s.relieved.Load() || now.Sub(s.since) >= strayLinger):
		for _, sub := range s.subs {
			// Unsubscribe would drop what the server has sent and not yet given to the next
			// node. Fails only when the link is closed.
			_ = sub.Drain()
		}
		s.subs = nil
	}
	if mine && f.cfg.Forward != nil && len(s.subs) > 0 && now.Sub(s.told) >= strayTold {
		s.told = now
		if f.lanes[0].Link.Flush(f.ctx) == nil { // else NATS does not know the subscriptions yet
			_ = f.Tell(strayBegun, []byte(f.cfg.NodeID))
		}
	}
	return nil
}

// listenStrays has this node hear that another one has begun to pass strays on.
func (f *Fabric) listenStrays() error {
	if f.cfg.Forward == nil {
		return nil
	}
	_, err := f.Listen(strayBegun, "", func(_ string, node []byte, _ func([]byte)) {
		if string(node) == f.cfg.NodeID {
			return
		}
		f.strays.relieved.Store(true)
		select {
		case f.strays.kick <- struct{}{}:
		default:
		}
	})
	return err
}

// noStream answers a publisher that wants a certain stream for a channel that has
// none.
const noStream = `{"error":{"code":400,"err_code":10060,"description":"the channel has no history, and so no stream"}}`

// forward passes a stray on to the subject of its channel. A stream answers the
// publisher itself.
func (f *Fabric) forward(m *nats.Msg) {
	subject := m.Subject
	if rest, mapped := strings.CutPrefix(subject, f.subjects.Stray); mapped {
		subject = f.cfg.Prefix + "." + rest
	}
	k, tenant, channel := f.subjects.Parse(subject)
	stored := f.history.Find(channel) != nil
	if k != bus.KindFire && k != bus.KindPub || stored == (k == bus.KindPub) {
		f.foreign.Add(1)
		return
	}
	if _, again := m.Header[headerForwarded]; again {
		f.limit.Error("a publication was lost: another node takes its channel for one of the other class; give all nodes one configuration", "tenant", tenant, "channel", channel)
		return
	}
	o := bus.Outgoing{Subject: f.subjects.Fire + tenant + "." + channel, Data: m.Data, Header: nats.Header{headerForwarded: {"1"}}}
	for name, values := range m.Header {
		o.Header[name] = values
	}
	answer := notKept
	switch {
	case stored:
		o.Subject, answer = f.subjects.Pub+tenant+"."+channel, ""
		if bus.IsInbox(m.Reply) {
			o.Reply = m.Reply
		}
	case expectsStream(m.Header):
		f.answerStray(m, noStream)
		return
	case f.cfg.Classes.Keeps(channel): // the stream of a later class has answered
		answer = ""
	}
	if err := f.publisher.Push(o); err != nil {
		f.limit.Warn("a publication was lost on its way to the subject of its channel", "tenant", tenant, "channel", channel, "err", err)
		return // without an answer, as a publisher that wants one tries again
	}
	f.forwarded.Add(1)
	f.answerStray(m, answer)
}

func (f *Fabric) answerStray(m *nats.Msg, answer string) {
	if answer != "" && bus.IsInbox(m.Reply) {
		f.respond(m.Reply, answer)
	}
}

// expectsStream reports whether a JetStream publisher wants a certain stream, or
// a certain state of it.
func expectsStream(h nats.Header) bool {
	for name := range h {
		if strings.HasPrefix(name, "Nats-Expected-") {
			return true
		}
	}
	return false
}

// mapping has a NATS server change the subject of what is published there.
type mapping struct{ from, to string }

// mappings tell strays from the traffic of channels that share their pattern: what
// is published to the other subject of its channel gets one of its own. The first
// mapping that matches counts, as the first class does. There are none without a
// mixed class, as each costs every publication some 50 ns (measured with
// nats-server 2.15.2).
func (f *Fabric) mappings() (all []mapping) {
	classes := f.cfg.Classes
	seen := make(map[string]bool)
	for i, class := range classes {
		// The classes of the other sort have their traffic on the subject that is
		// wrong for this one.
		wrong, right := f.subjects.Pub, f.subjects.Fire
		if class.History {
			wrong, right = right, wrong
		}
		if from := wrong + "*." + class.Pattern; classes.Mixed(i) && !seen[from] {
			seen[from] = true
			all = append(all, mapping{from, f.subjects.Stray + strings.TrimPrefix(marked(from), f.cfg.Prefix+".")})
		}
		if from := right + "*." + class.Pattern; classes.Hides(i) && !seen[from] {
			seen[from] = true
			all = append(all, mapping{from, marked(from)})
		}
	}
	return all
}

// marked is a subject with wildcards as the destination of a mapping from it.
func marked(subject string) string {
	tokens := strings.Split(subject, ".")
	wildcards := 0
	for i, token := range tokens {
		if token == "*" {
			wildcards++
			tokens[i] = fmt.Sprintf("{{wildcard(%d)}}", wildcards)
		}
	}
	return strings.Join(tokens, ".")
}

// mapStrays has the embedded server change the subjects of strays. A NATS
// cluster of its own is its operator's: there, strays of mixed classes reach no
// subscriber, and a publisher that wants an answer gets "no responders".
func (f *Fabric) mapStrays() error {
	if f.server == nil || f.Held() { // Admit calls it again
		return nil
	}
	for _, m := range f.mappings() {
		if err := f.server.NATS().GlobalAccount().AddMapping(m.from, m.to); err != nil {
			return err
		}
	}
	return nil
}

// Forwards reports whether what is published to the other subject of a channel
// reaches its subscribers.
func (f *Fabric) Forwards(channel string) bool {
	return f.server != nil || f.cfg.Classes.Forwards(channel)
}
