package detector

import (
	"encoding/binary"
	"time"

	"hawser/cluster/health"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

// echoLoop sends echoes until Close is called. It does not send any while this node is
// alone in the cluster or the health policy disables jitter detection.
func (c *Monitor) echoLoop() {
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
		case <-c.outlierSignal:
			due = time.Now()
		case <-timer.C:
		}
		now, pause := time.Now(), noEchoPause
		if c.echoesEnabled() {
			pause = c.nextEchoDelay(now, now.Sub(due))
			binary.BigEndian.PutUint64(data[:], c.nonce)
			binary.BigEndian.PutUint64(data[8:], uint64(time.Since(c.start)))
			_ = c.deps.Gossip.Tell("echo."+c.cfg.NodeID, data[:]) // data is copied, so it can be reused
		}
		pause = ticks.Within(pause)
		due = now.Add(pause)
		timer.Reset(pause)
	}
}

// noEchoPause is how often a node that has stopped sending echoes checks whether it should
// resume.
const noEchoPause = time.Second

func (c *Monitor) echoesEnabled() bool {
	state := c.deps.View().State
	return len(state.GetNodes()) > 1 && health.PolicyOf(state.GetHealth()).Jitter && c.deps.Gossip.Connected()
}

// nextEchoDelay records how late the echo timer fired and returns the delay until the next
// echo.
func (c *Monitor) nextEchoDelay(now time.Time, late time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.echoes.RecordLateness(now, late)
	return c.echoes.NextDelay(now)
}

// handleEcho records the round-trip time of a returned echo.
func (c *Monitor) handleEcho(_ string, data []byte, _ func([]byte)) {
	if len(data) != 16 || binary.BigEndian.Uint64(data) != c.nonce {
		return // sent by another process with this node's ID; package fabric reports the duplicate
	}
	trip := time.Since(c.start) - time.Duration(binary.BigEndian.Uint64(data[8:]))
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.echoes.Len() >= maxRoundTrips {
		c.count.echoesDropped.Add(1)
		return
	}
	if c.echoes.Add(time.Now(), trip) {
		wakeup.Send(c.outlierSignal)
	}
}
