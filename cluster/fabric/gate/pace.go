package gate

import (
	"time"

	"golang.org/x/time/rate"

	"hawser/proto/support/ticks"
)

// A server's node relays the hw.pub messages of all tenants on that server, and NATS sends them to
// that node in a single queue. A tenant that publishes faster than the node reads would delay all
// others, so the gate reads each tenant's messages at a limited pace. It refuses nothing.
const (
	paceRate, paceBurst = 20_000, 4096 // in messages per second, and messages
	paceBytes           = 1 << 10      // each full multiple of this size counts as another message
	minPause            = 5 * time.Millisecond
)

// A pacer is shared by all connections of a tenant. It is safe for concurrent use.
type pacer struct{ *rate.Limiter }

func newPacer() pacer { return pacer{rate.NewLimiter(paceRate, paceBurst)} }

// pauseFor counts a message and returns how long its connection must wait. Shorter pauses than
// minPause accumulate.
func (p pacer) pauseFor(bytes int, now time.Time) time.Duration {
	if pause := p.ReserveN(now, min(1+bytes/paceBytes, paceBurst)).DelayFrom(now); pause >= minPause {
		return pause
	}
	return 0
}

// pace waits until the tenant may send a message of the given size to hw.pub.
func (in *inbound) pace(bytes int) error {
	pause := in.pacer.pauseFor(bytes, time.Now())
	if pause == 0 {
		return nil
	}
	_ = in.to.Flush() // the error is sticky
	if !ticks.Sleep(in.gate.ctx, pause) {
		return in.gate.ctx.Err()
	}
	return nil
}
