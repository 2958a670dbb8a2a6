package ordered

import (
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
)

// A lane with many channels of one stream verifies them all with one digest, instead of checking
// each. See "Digests" in ../DESIGN.md.

const (
	// digestInterval is below half of idleCheckInterval, so that a verified channel skips its idle check.
	digestInterval = 10 * time.Second
	// defaultDigestThreshold is the number of channels from which a lane reads a digest. A digest needs
	// at least three requests, whereas one request checks up to 1000 channels.
	defaultDigestThreshold = 256
	// A digest visits every channel of its lane, so it replaces deferred checks only if they concern at least
	// 1/digestShare of them. A long burst of subscriptions would otherwise take quadratic time.
	digestShare = 4
)

// A digestFeed is the sequence of digests that one lane reads from one stream.
type digestFeed struct {
	cursor   history.Cursor
	due      time.Time  // when the next digest is read, even if no check is deferred
	isBusy   bool       // true while a digest is being read
	deferred []*channel // channels whose check waits for the next digest; each appears once
}

// checkOrDefer is like checkChannel, but leaves the check to the next digest if the channel's stream has
// a feed. The deferred checks start with the next call of readDigests.
func (l *tracker) checkOrDefer(c *channel) {
	switch feed := l.feeds[c.stream]; {
	case feed == nil:
		l.checkChannel(c)
	case !c.isDeferred:
		c.isDeferred, feed.deferred = true, append(feed.deferred, c)
	}
}

// takeDeferred removes and returns the channels whose check is deferred.
func (f *digestFeed) takeDeferred() []*channel {
	all := f.deferred
	f.deferred = nil
	for _, c := range all {
		c.isDeferred = false
	}
	return all
}

// checkDeferred checks the channels of a feed without waiting for a digest.
func (l *tracker) checkDeferred(feed *digestFeed) {
	for _, c := range feed.takeDeferred() {
		l.checkChannel(c)
	}
}

// updateFeeds keeps a feed for each stream that has enough channels on this lane. It counts the channels
// once per digestInterval, and whenever their number has doubled.
func (l *tracker) updateFeeds() {
	if l.now.Sub(l.countedAt) < digestInterval && len(l.channels)-l.counted < max(l.counted, l.digestThreshold) {
		return
	}
	l.counted, l.countedAt = len(l.channels), l.now
	counts := map[*history.Stream]int{}
	for _, c := range l.channels {
		counts[c.stream]++
	}
	for s, n := range counts {
		if n >= l.digestThreshold && l.feeds[s] == nil {
			l.feeds[s] = new(digestFeed)
		}
	}
	for s, feed := range l.feeds {
		if counts[s] <= l.digestThreshold/2 || s.Refusal() != nil {
			delete(l.feeds, s)
			l.checkDeferred(feed)
		}
	}
}

// readDigests starts the digests that are due, or that would replace many deferred checks.
func (l *tracker) readDigests() {
	for s, feed := range l.feeds {
		switch {
		case feed.isBusy:
		case l.isWorthADigest(len(feed.deferred)) || !feed.due.After(l.now):
			l.readDigest(s, feed)
		default:
			l.checkDeferred(feed)
		}
	}
}

func (l *tracker) isWorthADigest(checks int) bool {
	return checks >= max(l.digestThreshold, len(l.channels)/digestShare)
}

func (l *tracker) readDigest(s *history.Stream, feed *digestFeed) {
	from, deferred := feed.cursor, feed.takeDeferred()
	startedAt, breaks := l.now, l.lane.Link.Breaks.Load()
	feed.isBusy, feed.due = true, l.now.Add(digestInterval)
	l.reader.Do(func() {
		l.reader.ReadDigest(s, from, func(d *history.Digest, err *status.Error) {
			l.lane.Post(func() {
				feed.isBusy = false
				if err != nil || l.feeds[s] != feed {
					// The deferred checks wait for the next digest, or for their idle check.
					feed.due = l.now
					for _, c := range deferred {
						l.checkOrDefer(c)
					}
					return
				}
				feed.cursor = d.To
				l.applyDigest(s, d, startedAt, breaks)
				l.checkUnverified(deferred, s, d)
			})
		})
	})
}

// applyDigest advances the channels that have missed nothing, and checks those that disagree with the
// digest. The last two arguments are the time and the link's disconnect count before the digest was read.
func (l *tracker) applyDigest(s *history.Stream, d *history.Digest, startedAt time.Time, breaks uint64) {
	var channels []*channel
	for _, c := range l.channels {
		switch {
		case c.stream != s:
		case !d.IsComplete || c.state != stateLive:
			c.isCovered = false
		case c.isComparable(d):
			channels = append(channels, c)
		}
	}
	newest := make(map[history.DigestKey]uint64, len(channels))
	for _, c := range channels {
		if c.key == 0 {
			c.key = history.DigestKeyOf(c.storedSubject)
		}
		newest[c.key] = 0
	}
	d.FindNewest(newest)
	for _, c := range channels {
		switch {
		case !d.Agrees(newest[c.key], c.chain.last, c.chain.lastTime):
			l.checkChannel(c)
		case c.isCovered && c.chain.through >= d.From.Seq:
			c.chain.through, c.breaksAtVerify = max(c.chain.through, d.To.Seq), max(c.breaksAtVerify, breaks)
			if startedAt.After(c.verifiedAt) {
				c.verifiedAt = startedAt
			}
		}
	}
}

// isComparable reports whether a complete digest can show if the channel has missed a message.
func (c *channel) isComparable(d *history.Digest) bool {
	return c.state == stateLive && !c.checking && c.epoch == d.To.Epoch && c.chain.last <= d.To.Seq
}

// checkUnverified starts the deferred checks that applyDigest has not made unnecessary.
func (l *tracker) checkUnverified(deferred []*channel, s *history.Stream, d *history.Digest) {
	for _, c := range deferred {
		switch isCovered := c.stream == s && c.isCovered; {
		case isCovered && c.checking:
			l.checkOrDefer(c) // a digest can continue from the result of the running check
		case !isCovered || !c.isComparable(d) || c.chain.through < d.To.Seq:
			l.checkChannel(c)
		}
	}
}
