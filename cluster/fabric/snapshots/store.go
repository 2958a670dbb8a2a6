package snapshots

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/ticks"
)

const (
	// requestTimeout limits one request to JetStream. It allows for an election and a slow disk.
	requestTimeout = 30 * time.Second
	// electionTimeout is how long a restore waits for an existing stream before it considers the
	// stream lost. NATS starts an election at most 9s after the leader's last message.
	electionTimeout = 12 * time.Second
	// briefTimeout limits a request that need not wait for an election.
	briefTimeout = streams.CheckTimeout
)

// The kinds of streams.
const (
	KindHistory = "history"
	KindState   = "state"
	KindJournal = "journal"
)

// Stream describes a stream at the end of its backup. Its JSON form is part of the backup format.
type Stream struct {
	Config   jetstream.StreamConfig `json:"config"`
	Created  time.Time              `json:"created"`
	Messages uint64                 `json:"messages"`
	Bytes    uint64                 `json:"bytes"`
	FirstSeq uint64                 `json:"first_seq"`
	LastSeq  uint64                 `json:"last_seq"`
	Oldest   time.Time              `json:"oldest"` // time of the oldest message
	// Opaque is true for the snapshot format of servers before 2.15. The remaining fields are then 0.
	Opaque bool `json:"opaque,omitempty"`
	// CopiedBytes is an upper bound on the storage for all copied messages, including any that
	// the stream removed during the backup.
	CopiedBytes uint64 `json:"copied_bytes"`
	// LargestMessage is the size of the largest message with its headers, in bytes.
	LargestMessage int64 `json:"largest_message"`
}

// Name returns the name of the stream.
func (s *Stream) Name() string { return s.Config.Name }

// Kind returns KindHistory, KindState or KindJournal.
func (s *Stream) Kind() string {
	switch {
	case len(s.Config.Subjects) == 1 && strings.HasSuffix(s.Config.Subjects[0], ".journal.*.*") &&
		strings.HasSuffix(s.Name(), "_"+streams.JournalToken):
		return KindJournal
	case s.Config.AllowRollup:
		return KindState
	}
	return KindHistory
}

// A Store reads and replaces the streams of one hawser cluster over its own NATS connection. It
// is not safe for concurrent use.
type Store struct {
	// Servers must be set before the first restore.
	Servers Servers

	connection *nats.Conn
	close      func()
	api        jetstream.JetStream
	apiPrefix  string
	prefix     string
	configured map[string]int64 // the byte limits of the shared streams that this node's channel rules use

	waited bool // Plan has already waited for electionTimeout
	placed int  // number of streams that were given a placement tag
}

// New returns a Store that owns the connection. The last argument has the byte limit of each
// shared stream that the node's channel rules use.
func New(
	connection *nats.Conn,
	closeConnection func(),
	prefix, domain string,
	configured map[string]int64,
) (*Store, error) {
	api, err := streams.NewJetStream(connection, domain)
	if err != nil {
		return nil, err
	}
	return &Store{
		connection: connection,
		close:      closeConnection,
		api:        api,
		apiPrefix:  streams.APIPrefix(domain),
		prefix:     prefix,
		configured: configured,
	}, nil
}

// Close closes the connection.
func (s *Store) Close() { s.close() }

// ServerVersion returns the release of the NATS server.
func (s *Store) ServerVersion() string { return s.connection.ConnectedServerVersion() }

// JournalName returns the name of the journal stream.
func (s *Store) JournalName() string { return streams.Prefix(s.prefix) + streams.JournalToken }

// List returns the sorted names of the streams that belong in a backup. It omits retired streams
// and the positions of the journal's readers.
func (s *Store) List(ctx context.Context) (all []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	// Unlike the names, the subjects are unique to a prefix: HW_a_b_c may belong to "a" or "a_b".
	// The list of names also includes the streams that are not responding.
	find := func(subject string) (found []string) {
		list := s.api.StreamNames(ctx, jetstream.WithStreamListSubject(subject))
		for name := range list.Name() {
			found = append(found, name)
		}
		err = errors.Join(err, streams.ExplainError(list.Err()))
		return found
	}
	internal := "_" + s.prefix
	all = slices.Concat(find(s.prefix+".pub.>"), find(internal+".>"))
	omitted := slices.Concat(find(internal+".retired.>"), find(internal+".mark.>"))
	if err != nil {
		return nil, fmt.Errorf("cannot list the streams: %w", err)
	}
	all = slices.DeleteFunc(all, func(name string) bool { return !s.isOwnName(name) || slices.Contains(omitted, name) })
	for name := range s.configured {
		if !slices.Contains(all, name) {
			return nil, fmt.Errorf("stream %s is not available yet", name)
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// isOwnName reports whether hawser could have chosen the given name for a stream of this cluster.
func (s *Store) isOwnName(name string) bool {
	return strings.HasPrefix(name, streams.Prefix(s.prefix)) && !strings.ContainsFunc(name, func(r rune) bool {
		return r <= ' ' || r > '~' || strings.ContainsRune(`.*>/\`, r)
	})
}

// fetchInfo returns the state of a stream according to its leader, or nil if it does not exist.
// It waits for an election.
func (s *Store) fetchInfo(ctx context.Context, name string) (*jetstream.StreamInfo, error) {
	return s.fetchInfoWithin(ctx, name, requestTimeout)
}

// fetchInfoWithin is like fetchInfo, but with the given time limit.
func (s *Store) fetchInfoWithin(ctx context.Context, name string, limit time.Duration) (*jetstream.StreamInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		attempt, done := context.WithTimeout(ctx, streams.CheckTimeout)
		stream, err := s.api.Stream(attempt, name)
		done()
		switch {
		case errors.Is(err, jetstream.ErrStreamNotFound):
			return nil, nil
		case err == nil && streams.IsFromLeader(stream.CachedInfo().Cluster):
			return stream.CachedInfo(), nil
		case err == nil:
			err = streams.ErrLeaderless
		}
		if !ticks.Sleep(ctx, streams.Backoff.First) {
			return nil, fmt.Errorf("stream %s is not responding: %w", name, streams.ExplainError(err))
		}
	}
}

// request sends a request to JetStream and returns the error in the response, if any. The
// response may be empty.
func (s *Store) request(ctx context.Context, subject string, body []byte, response any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	m, err := s.connection.RequestWithContext(ctx, subject, body)
	// JetStream can return a subject before the subscription to it has propagated to this node's
	// server. A request that had no responders was not delivered, so it is safe to retry.
	end := time.Now().Add(briefTimeout)
	for errors.Is(err, nats.ErrNoResponders) && time.Now().Before(end) {
		if !ticks.Sleep(ctx, streams.Backoff.First) {
			break
		}
		m, err = s.connection.RequestWithContext(ctx, subject, body)
	}
	if err != nil || len(m.Data) == 0 {
		return streams.ExplainError(err)
	}
	var failure struct {
		Error *jetstream.APIError `json:"error"`
	}
	if err := json.Unmarshal(m.Data, &failure); err != nil {
		return fmt.Errorf("unexpected response from JetStream: %w", err)
	}
	if failure.Error != nil {
		return failure.Error
	}
	if response == nil {
		return nil
	}
	return json.Unmarshal(m.Data, response)
}

// encode returns the JSON form of a request, which can always be encoded.
func encode(request any) []byte {
	body, _ := json.Marshal(request)
	return body
}
