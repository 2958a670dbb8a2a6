package streams

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/support/backoff"
)

// Timing of the periodic stream checks.
const (
	// CheckEvery is the interval between routine checks of a healthy stream.
	CheckEvery = 30 * time.Second
	// CheckTimeout is the timeout for one check. A stream that has lost its leader responds
	// again after about 6s, so the first check may time out and a later check succeed.
	CheckTimeout = 3 * time.Second
)

// Backoff is the pause after a failed check.
var Backoff = backoff.Policy{First: 250 * time.Millisecond, Max: 2 * time.Second}

// JetStream API error codes, from errors.json in nats-server.
const (
	CodeNotClustered = 10074 // replicas > 1 not supported in non-clustered mode
	CodeOverlap      = 10065 // subjects overlap with an existing stream
	CodeNoResources  = 10023 // insufficient resources
	CodeNoPeers      = 10005 // no suitable peers for placement
	CodeOutOfStorage = 10047 // insufficient storage
	CodeOutOfMemory  = 10028 // insufficient memory
	CodeMoving       = 10124 // stream move already in progress
)

// HasCode reports whether err is a JetStream API error with the given code.
func HasCode(err error, code jetstream.ErrorCode) bool {
	var api *jetstream.APIError
	return errors.As(err, &api) && api.ErrorCode == code
}

// IsFromLeader reports whether the given stream information came from the stream's leader.
//
// While a stream has no leader, its followers respond instead (see jsStreamInfoRequest in
// nats-server 2.15.2). A follower may be missing the latest messages even though they still
// exist on other replicas. A follower's response can be recognized because it lists the
// leader among the other replicas.
func IsFromLeader(c *jetstream.ClusterInfo) bool {
	if c == nil {
		return true
	}
	isLeader := func(p *jetstream.PeerInfo) bool { return p.Name == c.Leader }
	return c.Leader != "" && !slices.ContainsFunc(c.Replicas, isLeader)
}

// minElectionTimeout is how long the followers wait for their leader before they may elect another
// (see embedded.Server.ElectionLoop). An external server waits a second longer.
const minElectionTimeout = 3 * time.Second

// MayBeReplaced reports whether the leader that sent the given information has been out of contact
// with a majority for so long that another leader may exist. Such a leader keeps responding for up
// to 20s, and lacks the messages that its successor has stored.
func MayBeReplaced(c *jetstream.ClusterInfo) bool {
	if c == nil || c.Desired != nil { // while replicas are added or moved, the list includes servers without a vote
		return false
	}
	silent := 0
	for _, p := range c.Replicas {
		if p.Active >= minElectionTimeout {
			silent++
		}
	}
	return silent > (len(c.Replicas)+1)/2
}

// Errors that explain why a stream is not responding.
var (
	ErrLeaderless   = errors.New("has no leader")
	errTimeout      = errors.New("request timed out; the stream may have no leader")
	errNoAPI        = errors.New("JetStream is disabled or has no leader yet")
	ErrNotConnected = errors.New("this node is not connected to NATS") // the cause is logged by bus.Link
)

// isLeaderError reports whether err indicates that there is no leader, as opposed to a
// problem with the stream itself.
func isLeaderError(err error) bool {
	return errors.Is(err, ErrLeaderless) || errors.Is(err, errTimeout) || errors.Is(err, errNoAPI)
}

// ExplainError replaces the generic error for an unanswered request with a more helpful
// error. It returns other errors unchanged.
func ExplainError(err error) error {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return errTimeout
	case errors.Is(err, nats.ErrNoResponders):
		return errNoAPI
	case errors.Is(err, nats.ErrReconnectBufExceeded):
		return ErrNotConnected
	}
	return err
}

// maxLeaderless is how long a stream may be without a leader before the node reports that
// it is not ready. An election normally takes less than 10 seconds.
const maxLeaderless = 30 * time.Second

// Leaderless records when a stream lost its leader. The zero value indicates that the
// stream currently has a leader or has never had a leader.
type Leaderless struct{ since time.Time }

// Observe records the result of a stream check. The "worked" parameter is true if an
// earlier check succeeded.
func (l *Leaderless) Observe(err error, worked bool, now time.Time) {
	switch {
	case !isLeaderError(err):
		l.since = time.Time{}
	case l.since.IsZero() && worked:
		l.since = now
	}
}

// TooLong returns an error if the stream has been without a leader for at least
// maxLeaderless.
func (l *Leaderless) TooLong(stream string, now time.Time) error {
	if l.since.IsZero() || now.Sub(l.since) < maxLeaderless {
		return nil
	}
	return fmt.Errorf("stream %s has had no leader for %s and cannot accept messages; "+
		"check that a majority of the NATS servers that store the stream are running and have free disk space",
		stream, now.Sub(l.since).Round(time.Second))
}

// Prefix returns the common prefix of the names of hawser's streams.
func Prefix(prefix string) string { return "HW_" + prefix + "_" }

// Stream limits.
const (
	// DuplicateWindow is how long NATS retains a Nats-Msg-Id for deduplication. The value
	// is the same as the NATS default.
	DuplicateWindow = 2 * time.Minute
	MaxReplicas     = 5 // limit imposed by nats-server
	// MinMaxAge is the shortest allowed retention. It is more than twice the interval
	// between checks of an idle channel, so that messages cannot expire unnoticed between
	// two checks.
	MinMaxAge = 2 * time.Minute
)

// JournalToken is the last part of the name of the journal stream. No channel class may use
// this value as its name.
const JournalToken = "JOURNAL"

// IndexToken ends the name of the index stream. Neither a class nor a tenant can have "@" in its name.
const IndexToken = "HISTORY@INDEX"

// HasRoom reports whether a stream is so far below its byte limit that the limit has removed nothing recently.
func HasRoom(bytes uint64, maxBytes int64) bool { return maxBytes <= 0 || bytes < uint64(maxBytes)/2 }

// IsFull reports whether NATS has refused to store a message because the stream, the account or the server is full.
func IsFull(err error) bool {
	const codeAccountFull, codeStoreFailed = 10002, 10077 // from errors.json in nats-server
	e, ok := errors.AsType[*jetstream.APIError](err)
	return ok && (e.ErrorCode == codeAccountFull || e.ErrorCode == CodeNoResources ||
		e.ErrorCode == codeStoreFailed && e.Description == "maximum bytes exceeded")
}
