package history

import (
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// metadataRaised is the metadata key of a stream whose message limit per channel has been raised. Its
// value is "<limit> <time>": the lowest earlier limit, and when the limit was last raised, in Unix
// seconds. A channel that is below the new limit may have lost messages to the earlier limit.
const metadataRaised = "hawser.raised"

// A raisedLimit is the value of metadataRaised. The zero value means that the limit was never raised.
type raisedLimit struct{ from, at int64 }

func raisedLimitOf(c jetstream.StreamConfig) (r raisedLimit) {
	if _, err := fmt.Sscan(c.Metadata[metadataRaised], &r.from, &r.at); err != nil {
		return raisedLimit{}
	}
	return r
}

// withRaisedLimit records in want that it raises the message limit of have.
func withRaisedLimit(have, want jetstream.StreamConfig) jetstream.StreamConfig {
	from := have.MaxMsgsPerSubject
	if from <= 0 || from >= want.MaxMsgsPerSubject {
		return want
	}
	if earlier := raisedLimitOf(have); earlier.from > 0 {
		from = min(from, earlier.from)
	}
	return withMetadata(want, metadataRaised, fmt.Sprintf("%d %d", from, time.Now().Unix()))
}

// limitAt returns the lowest message limit that may have applied to a channel since the given time.
func (v CheckResult) limitAt(since time.Time) int64 {
	if v.raised.from > 0 && since.Before(time.Unix(v.raised.at, 0).Add(2*maxClockSkew)) {
		return min(v.raised.from, v.maxMessages)
	}
	return v.maxMessages
}
