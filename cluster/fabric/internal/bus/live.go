package bus

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
)

// livePoll is how often a waiting message checks whether the node can send again.
const livePoll = 10 * time.Millisecond

// A LiveRoute carries the messages that no stream stores. Only Send may block.
type LiveRoute interface {
	// Carries reports whether the messages on a subject take this route.
	Carries(subject string) bool
	// Err returns nil while the node can deliver such messages.
	Err() *status.Error
	// MayWait reports whether a message should wait for the end of a failure instead of being refused.
	MayWait() bool
	// Send writes a message to the Publisher's connection, and takes ownership of its header and data.
	Send(*nats.Msg) error
}

// waitingRoom holds the messages of the LiveRoute while the node changes its server. The other messages pass
// them, because the node needs its peer heartbeats to recover.
type waitingRoom struct {
	messages []Outgoing // oldest first; at most Publisher.maxCount
	bytes    int
}

func (p *Publisher) isLive(subject string) bool { return p.Live != nil && p.Live.Carries(subject) }

// admit returns an error if a message on the subject must be refused.
func (p *Publisher) admit(subject string) *status.Error {
	if p.isLive(subject) {
		if err := p.Live.Err(); err != nil && !p.Live.MayWait() {
			return err
		}
	} else if !p.link.IsConnected() {
		return status.ErrDown
	}
	return nil
}

// sendLive sends a message of the LiveRoute, or lets it wait behind the earlier ones.
func (p *Publisher) sendLive(o *Outgoing) {
	w := &p.waiting
	if len(w.messages) == 0 {
		if p.trySendLive(o) {
			return
		}
	}
	exceedsBytes := len(w.messages) > 0 && w.bytes+len(o.Data) > p.maxBytes
	if len(w.messages) >= p.maxCount || exceedsBytes {
		p.refuseAsFull(o)
		return
	}
	w.messages, w.bytes = append(w.messages, *o), w.bytes+len(o.Data)
}

// trySendLive sends o or reports its failure. It returns false if o must wait.
func (p *Publisher) trySendLive(o *Outgoing) bool {
	mayWait := p.Live.MayWait()
	if mayWait && p.Live.Err() != nil {
		return false
	}
	if !o.isPlain() {
		o.moveHeaders() // the route keeps the map
	}
	err := p.write(o, func() error {
		return p.Live.Send(&nats.Msg{Subject: o.Subject, Reply: o.Reply, Header: o.Header, Data: o.Data})
	})
	if err == status.ErrDown && mayWait {
		return false
	}
	if err != nil {
		p.lose(o, err)
	}
	return true
}

// resumeWaiting sends the waiting messages if the node has recovered, and fails them if that has taken too long.
func (p *Publisher) resumeWaiting() {
	w := &p.waiting
	for len(w.messages) > 0 {
		o := &w.messages[0]
		if err := p.Live.Err(); err != nil && !p.Live.MayWait() {
			p.lose(o, err)
		} else if !p.trySendLive(o) {
			return
		}
		w.bytes -= len(o.Data)
		*o, w.messages = Outgoing{}, w.messages[1:]
	}
	w.messages = nil
}

// awaitRecovery reports whether the messages that a broken connection has lost will be delivered nevertheless. It
// waits until the other nodes can fetch them from this one.
func (p *Publisher) awaitRecovery() bool {
	for p.Live != nil && p.Live.MayWait() {
		if p.Live.Err() == nil {
			if err := p.link.Flush(context.Background()); err == nil {
				return true
			}
		}
		time.Sleep(livePoll)
	}
	return false
}
