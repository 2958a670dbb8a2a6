package detector

import (
	"encoding/binary"
	"time"

	"hawser/cluster/health"
	"hawser/proto/support/ticks"
)

// echoLoop sends messages to this node itself, until Close. It sends none when they
// would not be used: the only node of a cluster is not compared with others, and
// HealthPolicy may say that jitter does not count.
func (c *Control) echoLoop() {
	if c.cfg.EchoInterval == 0 {
		return
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	var data [16]byte
	for due := time.Now(); ; {
		select {
		case <-c.ctx.Done():
			return
		case <-c.odd:
			due = time.Now()
		case <-timer.C:
		}
		now, pause := time.Now(), noEchoPause
		if c.echoCounts() {
			pause = c.notePause(now, now.Sub(due))
			binary.BigEndian.PutUint64(data[:], c.nonce)
			binary.BigEndian.PutUint64(data[8:], uint64(time.Since(c.start)))
			_ = c.deps.Gossip.Tell("echo."+c.cfg.NodeID, data[:]) // Tell copies
		}
		pause = ticks.Within(pause)
		due = now.Add(pause)
		timer.Reset(pause)
	}
}

// noEchoPause is how often a node looks whether its echoes are wanted again.
const noEchoPause = time.Second

func (c *Control) echoCounts() bool {
	state := c.deps.View().State
	return len(state.GetNodes()) > 1 && health.PolicyOf(state.GetHealth()).Jitter && c.deps.Gossip.Connected()
}

// notePause notes how late an echo is sent, and returns the time until the next.
func (c *Control) notePause(now time.Time, late time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.echoes.Late(now, late)
	return c.echoes.Pause(now)
}

// takeEcho notes the round trip of an echo that came back.
func (c *Control) takeEcho(_ string, data []byte, _ func([]byte)) {
	if len(data) != 16 || binary.BigEndian.Uint64(data) != c.nonce {
		return // another process with our id: the canary of fabric reports it
	}
	trip := time.Since(c.start) - time.Duration(binary.BigEndian.Uint64(data[8:]))
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.echoes.Len() >= maxRoundTrips {
		c.count.echoesDropped.Add(1)
		return
	}
	if c.echoes.Add(time.Now(), trip) {
		select {
		case c.odd <- struct{}{}:
		default: // it knows
		}
	}
}
