package check

import (
	"time"

	"hawser/sim/event"
)

// clientAcks tracks publications sent by clients. When a node acknowledges such a
// publication, it does not report the stream position, so the position is recorded only
// when the publication is delivered. Only the first maxPosted publications of a run are
// tracked.
type clientAcks struct {
	*runState
	when map[string]time.Duration    // maps a publication ID to its acknowledgment time, to 0 if not yet acknowledged, or to the constant "seen" once delivered
	gaps map[[2]string]time.Duration // for each client and channel, the time of the last gap notification
}

// seen is a sentinel value for a publication that at least one client has received.
const seen time.Duration = -1

func newClientAcks(s *runState) *clientAcks {
	return &clientAcks{s, make(map[string]time.Duration), make(map[[2]string]time.Duration)}
}

func (c *clientAcks) observe(e *event.Event) {
	switch e.Kind {
	case event.Published:
		if _, again := c.when[e.ID]; !again && len(c.when) < maxPosted {
			c.when[e.ID] = 0
		}
	case event.Delivered:
		if _, known := c.when[e.ID]; known {
			c.when[e.ID] = seen
		}
	case event.Acked:
		if at, known := c.when[e.ID]; known && at == 0 && e.Seq == 0 {
			c.when[e.ID] = e.At
		}
	case event.Gap:
		c.gaps[[2]string{e.Client, e.Channel}] = e.At
	}
}

// expectedReader returns a subscriber that should have received p, or nil if there is none.
// A subscriber qualifies if the channel has history and the subscription began before p was
// sent. In addition, enough time must have passed for p to arrive, and the subscriber must
// not have been notified of a gap during that time.
func (c *clientAcks) expectedReader(p *posted) *reader {
	for _, r := range c.ledger.allReaders() {
		who := c.Client(r.client)
		if r.channel == p.channel && r.at.epoch != "" && r.subscribed && r.since < p.sent && c.gaps[[2]string{r.client, r.channel}] < p.sent &&
			!c.hostile[r.client] && !who.Cut.Happened && c.Now-who.Since >= lateness {
			return r
		}
	}
	return nil
}

// reportLost calls the "lost" callback for each acknowledged publication that a subscriber
// should have received by now.
func (c *clientAcks) reportLost(lost func(*posted, *reader, time.Duration)) {
	for _, id := range sortedKeys(c.when) {
		at, p := c.when[id], c.ledger.posts[id]
		if at <= 0 || p == nil || c.Now-at < lateness {
			continue
		}
		if r := c.expectedReader(p); r != nil {
			lost(p, r, c.Now-at)
		}
	}
}
