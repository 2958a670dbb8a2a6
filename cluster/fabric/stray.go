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
	"hawser/proto/names"
	"hawser/proto/support/ticks"
)

const (
	// strayQueue is the queue group of the nodes that forward strays (misdirected
	// publications). The group has a single member, except briefly while another node takes
	// over the forwarding.
	strayQueue = "hawser-forward"
	// strayCheck is how often a node checks whether it should forward misdirected
	// publications.
	strayCheck = 200 * time.Millisecond
	// strayLinger is the longest time that a node keeps forwarding after it has lost the
	// forwarding role. Normally the node stops sooner, as soon as its successor announces
	// itself.
	strayLinger = 5 * time.Second
	// subjectStrayStarted is the internal subject on which a node announces that it is
	// forwarding misdirected publications. The announcement is repeated every
	// strayAnnounceInterval.
	subjectStrayStarted   = "stray.begun"
	strayAnnounceInterval = time.Second
	// headerForwarded marks forwarded publications, so that nodes with different channel
	// rules do not forward them back and forth.
	headerForwarded = "Hw-Forwarded"
)

// strays holds the state for forwarding stray publications. A stray is a publication sent
// to hw.fire for a channel with history, or to hw.pub for a channel without history.
// Because strays are forwarded, publishers do not need to know which channels have history.
// A single node forwards all strays, which preserves the order of each publisher's
// messages.
type strays struct {
	// Immutable after newFabric.
	subjects []string
	kick     chan struct{} // wakes strayLoop; capacity 1, never closed

	// Owned by strayLoop.
	subs        []*nats.Subscription
	since       time.Time // last time that this node was the designated forwarder
	announcedAt time.Time // last time that this node announced that it is forwarding

	replaced atomic.Bool // true if another node has started forwarding
}

// straySubjects returns the subjects that carry only misdirected publications (strays). If
// a pattern matches some channels with history and some without, a subscription to that
// pattern would receive regular traffic too. Strays for such patterns therefore arrive on a
// separate subject. See mapStrays.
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

// strayLoop starts and stops the forwarding of misdirected publications according to
// Config.Forward.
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
		if err := f.updateForwarding(time.Now()); err != nil {
			f.limitedLog.Warn("cannot subscribe to misdirected publications; any that are sent to the wrong NATS subject for their channel will be lost", "err", err)
		}
	}
}

// updateForwarding subscribes to misdirected publications when this node gains the
// forwarding role, and unsubscribes after it loses the role.
func (f *Fabric) updateForwarding(now time.Time) error {
	s := &f.strays
	mine := f.cfg.Forward == nil || f.cfg.Forward()
	if mine {
		s.since = now
		s.replaced.Store(false)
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
	case !mine && len(s.subs) > 0 && (s.replaced.Load() || now.Sub(s.since) >= strayLinger):
		for _, sub := range s.subs {
			// Unsubscribe would discard the messages that the server has already sent to
			// this node. Drain fails only if the link is closed.
			_ = sub.Drain()
		}
		s.subs = nil
	}
	if mine && f.cfg.Forward != nil && len(s.subs) > 0 && now.Sub(s.announcedAt) >= strayAnnounceInterval {
		s.announcedAt = now
		if f.lanes[0].Link.Flush(f.ctx) == nil { // announce only after NATS has registered the subscriptions
			_ = f.Tell(subjectStrayStarted, []byte(f.cfg.NodeID))
		}
	}
	return nil
}

// listenForForwarder subscribes to the announcements that other nodes send when they start
// forwarding misdirected publications.
func (f *Fabric) listenForForwarder() error {
	if f.cfg.Forward == nil {
		return nil
	}
	_, err := f.Listen(subjectStrayStarted, "", func(_ string, node []byte, _ func([]byte)) {
		if string(node) == f.cfg.NodeID {
			return
		}
		f.strays.replaced.Store(true)
		select {
		case f.strays.kick <- struct{}{}:
		default:
		}
	})
	return err
}

// noStream is the response sent when a publisher expects a specific stream but history is
// not enabled for the channel.
const noStream = `{"error":{"code":400,"err_code":10060,"description":"the channel has no history and therefore no stream"}}`

// forwardStray republishes a misdirected publication on the correct subject for its
// channel. If the channel has history, the stream sends the acknowledgement directly to the
// publisher.
func (f *Fabric) forwardStray(m *nats.Msg) {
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
		f.limitedLog.Error("publication lost because nodes disagree on whether history is enabled for its channel; use the same channel rules on all nodes", "tenant", tenant, "channel", channel)
		return
	}
	o := bus.Outgoing{Subject: f.subjects.Fire + tenant + "." + names.Subject(channel), Data: m.Data, Header: nats.Header{headerForwarded: {"1"}}}
	for name, values := range m.Header {
		o.Header[name] = values
	}
	answer := ackNotStored
	switch {
	case stored:
		o.Subject, answer = f.subjects.Pub+tenant+"."+names.Subject(channel), ""
		if bus.IsInbox(m.Reply) {
			o.Reply = m.Reply
		}
	case expectsStream(m.Header):
		f.respondToStray(m, noStream)
		return
	case f.cfg.Classes.MatchesHistory(channel): // the stream of a later channel class has already acknowledged the publication
		answer = ""
	}
	if err := f.publisher.Push(o); err != nil {
		f.limitedLog.Warn("publication lost while forwarding it to the correct subject", "tenant", tenant, "channel", channel, "err", err)
		return // do not respond, so that the publisher retries
	}
	f.forwarded.Add(1)
	f.respondToStray(m, answer)
}

func (f *Fabric) respondToStray(m *nats.Msg, answer string) {
	if answer != "" && bus.IsInbox(m.Reply) {
		f.respond(m.Reply, answer)
	}
}

// expectsStream reports whether the headers require a specific JetStream stream or stream
// state.
func expectsStream(h nats.Header) bool {
	for name := range h {
		if strings.HasPrefix(name, "Nats-Expected-") {
			return true
		}
	}
	return false
}

// A mapping is a NATS subject mapping, which rewrites the subject of published messages.
type mapping struct{ from, to string }

// strayMappings returns the subject mappings that separate misdirected publications from
// regular traffic where channel patterns overlap. As with channel classes, the first match
// wins. Mappings add a small cost to every publication, so they are created only if a class
// with history overlaps a class without history.
func (f *Fabric) strayMappings() (all []mapping) {
	classes := f.cfg.Classes
	seen := make(map[string]bool)
	for i, class := range classes {
		// Channels with history are published on hw.pub and all others on hw.fire, so the
		// subject that is wrong for one kind of channel is correct for the other.
		wrong, right := f.subjects.Pub, f.subjects.Fire
		if class.History {
			wrong, right = right, wrong
		}
		if from := wrong + "*." + class.Pattern; classes.Mixed(i) && !seen[from] {
			seen[from] = true
			all = append(all, mapping{from, f.subjects.Stray + strings.TrimPrefix(mappingDestination(from), f.cfg.Prefix+".")})
		}
		if from := right + "*." + class.Pattern; classes.Shadows(i) && !seen[from] {
			seen[from] = true
			all = append(all, mapping{from, mappingDestination(from)})
		}
	}
	return all
}

// mappingDestination converts the * wildcards in subject to the placeholders that a
// mapping's destination requires.
func mappingDestination(subject string) string {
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

// mapStrays installs the subject mappings in the embedded server. hawser does not configure
// an external NATS cluster. With external NATS, a misdirected publication is therefore not
// delivered if its channel matches overlapping classes. A publisher that expects a response
// receives a "no responders" error.
func (f *Fabric) mapStrays() error {
	if f.server == nil || f.Held() { // Admit calls mapStrays again
		return nil
	}
	for _, m := range f.strayMappings() {
		if err := f.server.NATS().GlobalAccount().AddMapping(m.from, m.to); err != nil {
			return err
		}
	}
	return nil
}

// Forwards reports whether publications sent to the wrong subject for a channel still reach
// its subscribers.
func (f *Fabric) Forwards(channel string) bool {
	return f.server != nil || f.cfg.Classes.Forwards(channel)
}
