package clients

import (
	"encoding/binary"
	"fmt"
	"time"

	"hawser/edge/frame"
)

// repeat calls the "step" callback at the given interval until the callback fails or the
// client stops.
func (h *hostile) repeat(every time.Duration, step func() error) error {
	for h.ctx.Err() == nil {
		if err := step(); err != nil {
			return err
		}
		h.pause(every)
	}
	return nil
}

// ignorePings reads all frames but never responds to pings.
func (h *hostile) ignorePings(c *conn) error {
	if err := h.connectAndSubscribe(c, ""); err != nil {
		return err
	}
	<-c.read
	return nil
}

// floodPings sends pings in bursts of 100.
func (h *hostile) floodPings(c *conn) error {
	if err := h.connectAndSubscribe(c, ""); err != nil {
		return err
	}
	const burst = 100
	var pings []byte
	for range burst {
		pings = frame.AppendMasked(pings, frame.Ping, []byte("are you there?"), mask)
	}
	return h.repeat(20*time.Millisecond, func() error {
		_, err := c.Write(pings)
		return err
	})
}

// forgeToken tries to resume a session with a stale, corrupted, truncated or fabricated
// token.
func (h *hostile) forgeToken(c *conn) error {
	forged := []byte(h.randomResumeToken())
	switch {
	case len(forged) == 0:
		forged = []byte("AgC1-made-up")
	case h.random.IntN(3) == 0:
		forged = forged[:h.random.IntN(len(forged))]
	case h.random.IntN(2) == 0:
		forged[h.random.IntN(len(forged))] ^= 1
	}
	if err := h.connectAndSubscribe(c, string(forged)); err != nil {
		return err
	}
	h.pause(betweenAttacks)
	return nil
}

// doubleSession resumes a session whose original connection is still open.
func (h *hostile) doubleSession(c *conn) error {
	if err := h.connectAndSubscribe(c, ""); err != nil {
		return err
	}
	other, err := h.dial()
	if err != nil {
		return err
	}
	defer other.close()
	if err := h.connectAndSubscribe(other, h.tokens[len(h.tokens)-1]); err != nil {
		return err
	}
	h.pause(betweenAttacks)
	return nil
}

// stretchHandshake sends the upgrade request one byte at a time and never completes it.
func (h *hostile) stretchHandshake(c *conn) error {
	text, n := fmt.Sprintf(request, h.tenant), 0
	return h.repeat(200*time.Millisecond, func() error {
		n = (n + 1) % (len(text) - 2)
		_, err := c.Write([]byte(text[n : n+1]))
		return err
	})
}

// floodFragments sends an endless fragmented message.
func (h *hostile) floodFragments(c *conn) error {
	if err := h.connectAndSubscribe(c, ""); err != nil {
		return err
	}
	const burst = 1000
	part := func(op frame.Opcode) []byte {
		b := frame.AppendMasked(nil, op, []byte("x"), mask)
		b[0] &^= 0x80 // clear the FIN bit (RFC 6455 §5.2)
		return b
	}
	if _, err := c.Write(part(frame.Text)); err != nil {
		return err
	}
	var more []byte
	for range burst {
		more = append(more, part(frame.Continuation)...)
	}
	return h.repeat(20*time.Millisecond, func() error {
		_, err := c.Write(more)
		return err
	})
}

// sendBadFrame sends a frame that violates RFC 6455, or random bytes.
func (h *hostile) sendBadFrame(c *conn) error {
	if err := h.connectAndSubscribe(c, ""); err != nil {
		return err
	}
	bad := frame.AppendMasked(nil, frame.Text, []byte(`{"id":3,"ping":{}}`), mask)
	switch h.random.IntN(6) {
	case 0: // an unmasked frame, §5.1
		bad = []byte{0x81, 2, '{', '}'}
	case 1: // a length with the top bit set, §5.2
		bad = binary.BigEndian.AppendUint64([]byte{0x82, 0xff}, 1<<63|1)
	case 2: // a reserved opcode, §5.2
		bad[0] = 0x83
	case 3: // a continuation frame with no initial frame, §5.4
		bad[0] = 0x80
	case 4: // a fragmented control frame, §5.5
		bad[0] = 0x09
	case 5:
		for i := range bad {
			bad[i] = byte(h.random.Uint32())
		}
	}
	if _, err := c.Write(bad); err != nil {
		return err
	}
	select {
	case <-c.read:
	case <-h.ctx.Done():
	case <-time.After(answerWithin):
	}
	return nil
}
