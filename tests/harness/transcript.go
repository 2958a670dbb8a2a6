package harness

import (
	"encoding/json"
	"testing"

	"hawser/edge/client"
	"hawser/tests/testkit"
)

// A Transcript holds a saved position of a channel with history, and the publications that were confirmed after it.
type Transcript struct {
	t       *testing.T
	channel string
	since   client.Position
	seqs    []uint64
	data    []string
}

// StartTranscript publishes once, and saves the position of that publication.
func StartTranscript(t *testing.T, h *Process, channel string) *Transcript {
	t.Helper()
	s := &Transcript{t: t, channel: channel}
	s.Publish(h, `"first"`)
	s.seqs, s.data = nil, nil
	return s
}

// Publish stores JSON values through a node. It retries failures, and fails the test if the epoch has changed.
func (s *Transcript) Publish(h *Process, values ...string) {
	s.t.Helper()
	c := DialSDK(s.t, h, client.Config{})
	defer c.Close(testkit.Context(s.t))
	for _, value := range values {
		var at client.Position
		var err error
		if !testkit.Poll(func() bool {
			at, err = c.PublishWith(s.t.Context(), s.channel, []byte(value), client.PublishOptions{})
			return err == nil
		}) {
			s.t.Fatalf("publish to %s: %v", s.channel, err)
		}
		if s.since == (client.Position{}) {
			s.since = at
		}
		if at.Incarnation != s.since.Incarnation {
			s.t.Fatalf("%s has the position %+v, want the epoch of %+v", value, at, s.since)
		}
		s.seqs, s.data = append(s.seqs, at.Seq), append(s.data, value)
	}
}

// WantRecovery checks that a client resumes from the saved position in the same epoch, and receives every
// confirmed publication in order.
func (s *Transcript) WantRecovery(h *Process) {
	s.t.Helper()
	c, r := ResumeRaw(s.t, h, s.channel, s.since)
	defer c.Conn.Close()
	var at struct{ Incarnation string }
	failOnError(s.t, json.Unmarshal(r.Subscribed.Position, &at))
	if !r.Subscribed.Recovered || at.Incarnation != s.since.Incarnation {
		s.t.Fatalf("%s: got %s, want a recovery from %+v", h.node.ID, r.Text, s.since)
	}
	for i, seq := range s.seqs {
		r = c.Next()
		for r.Publication != nil && r.Publication.Seq < seq { // a failed attempt may have been stored too
			r = c.Next()
		}
		if p := r.Publication; p == nil || p.Seq != seq || string(p.Data) != s.data[i] {
			s.t.Fatalf("%s: got %s, want publication %d with %s", h.node.ID, r.Text, seq, s.data[i])
		}
	}
}

// ResumeRaw connects a new client and subscribes from a position. It retries temporary errors, and returns the
// "subscribed" response.
func ResumeRaw(t *testing.T, h *Process, channel string, since client.Position) (c *RawClient, r Reply) {
	t.Helper()
	c, _ = ConnectRaw(t, h, "")
	testkit.Poll(func() bool {
		c.Send(`{"id":2,"subscribe":{"channel":%q,"since":{"incarnation":%q,"seq":%d}}}`, channel, since.Incarnation, since.Seq)
		r = c.Next()
		return r.Error == nil || !r.Error.Temporary
	})
	if r.Subscribed == nil {
		t.Fatalf("%s: subscribe to %s: got %s, want subscribed", h.node.ID, channel, r.Text)
	}
	return c, r
}
