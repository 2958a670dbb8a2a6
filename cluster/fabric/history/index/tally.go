package index

import "time"

// A Tally collects the messages of one stream until they are added to the buckets. It is not safe
// for concurrent use.
type Tally struct {
	Runs  []Run // the live messages that have been observed, oldest first
	Bytes int64 // stored size of the live messages
	// Epoch is the stream's epoch, as far as it was known at the first live message. The caller sets it.
	Epoch string
	// Crowded is true if a channel has had so many messages that its limit removes some of them.
	// They could not be read from the stream again.
	Crowded bool

	retained int
	earliest time.Time // timestamp of the first live message
	channels map[Key]*channelTally
	spans    int
}

// A Run is a series of consecutive messages.
type Run struct {
	Span
	Time time.Time // timestamp of the last message
}

type channelTally struct {
	spans    Spans
	messages int
}

// NewTally returns an empty tally for a stream that retains the given number of messages per channel.
func NewTally(retained int) *Tally {
	return &Tally{retained: retained, channels: map[Key]*channelTally{}}
}

// Last returns the sequence number of the newest live message, or 0 if there is none.
func (t *Tally) Last() uint64 {
	if len(t.Runs) == 0 {
		return 0
	}
	return t.Runs[len(t.Runs)-1].Last
}

// Size returns the number of spans and runs, which determines the memory that the tally uses.
func (t *Tally) Size() int { return t.spans + len(t.Runs) }

// IsOutdated reports whether the tally may have messages that do not belong to the given epoch of a
// stream with the given creation time.
func (t *Tally) IsOutdated(epoch string, created time.Time) bool {
	return len(t.Runs) > 0 && (t.earliest.Before(created) || t.Epoch != "" && t.Epoch != epoch)
}

// Observe records a live message. If its sequence number is not new, the stream may have been
// replaced or rewound, so the tally discards the earlier messages.
func (t *Tally) Observe(key Key, seq uint64, stored time.Time, bytes int) {
	if seq <= t.Last() {
		*t = *NewTally(t.retained)
	}
	if len(t.Runs) == 0 {
		t.earliest = stored
	}
	t.addRun(Run{Span{seq, seq}, stored})
	t.Bytes += int64(bytes)
	t.Add(key, seq)
}

func (t *Tally) addRun(r Run) {
	if n := len(t.Runs); n > 0 && t.Runs[n-1].Last+1 == r.First {
		t.Runs[n-1].Last, t.Runs[n-1].Time = r.Last, r.Time
		return
	}
	t.Runs = append(t.Runs, r)
}

// Add records a message that was read from the stream.
func (t *Tally) Add(key Key, seq uint64) { t.addSpans(key, 1, Span{seq, seq}) }

func (t *Tally) addSpans(key Key, messages int, more ...Span) {
	c := t.channels[key]
	if c == nil {
		c = &channelTally{}
		t.channels[key] = c
	}
	t.spans -= len(c.spans)
	if c.spans = c.spans.with(more...); len(c.spans) >= 2*maxSpans {
		c.spans = c.spans.shorten(maxSpans, t.retained)
	}
	t.spans += len(c.spans)
	c.messages += messages
	t.Crowded = t.Crowded || c.messages > t.retained
}

// Then returns a tally with the messages of t and of a later tally. It may modify t.
func (t *Tally) Then(later *Tally) *Tally {
	if len(t.Runs) == 0 || len(later.Runs) > 0 && later.Runs[0].First <= t.Last() {
		return later
	}
	for _, r := range later.Runs {
		t.addRun(r)
	}
	for key, c := range later.channels {
		t.addSpans(key, c.messages, c.spans...)
	}
	t.Bytes += later.Bytes
	return t
}

// ByBucket returns the spans of each channel, grouped by the number of the bucket.
func (t *Tally) ByBucket() map[int]map[Key]Spans {
	all := map[int]map[Key]Spans{}
	for key, c := range t.channels {
		if all[key.Bucket()] == nil {
			all[key.Bucket()] = map[Key]Spans{}
		}
		all[key.Bucket()][key] = c.spans
	}
	return all
}
