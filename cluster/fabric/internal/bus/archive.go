package bus

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/proto/names"
)

// Archives caches the subjects of the JetStream streams that have acknowledged requests
// from this node.
//
// JetStream acknowledges every stored message that has a reply subject. If a backend
// archives hw.rpc.> in a stream, the acknowledgement arrives before the service's real
// response. The cached subjects are used to distinguish the acknowledgement from the
// response.
type Archives struct {
	FetchInfo func(StreamID, func([]byte, error)) // requests information about a stream and calls the callback once

	mu      sync.Mutex
	Streams map[StreamID]*Archive // at most maxArchives entries
}

// StreamID identifies the JetStream stream that sent an acknowledgement.
type StreamID struct{ Stream, Domain string }

// Archive holds the cached subjects of one JetStream stream.
type Archive struct {
	expires  time.Time // zero while the lookup is in progress
	subjects []string  // subjects that the stream stores
	known    bool      // false if the stream's subjects could not be fetched
	waiting  []func(*Archive)
}

const (
	// maxArchives is the maximum number of cached streams. Backends typically use only a
	// few streams.
	maxArchives = 64
	// archiveTTL is how long a stream's subjects are cached.
	archiveTTL = time.Minute
	// maxAck is an upper bound on the size of an acknowledgement. Stream names are at most
	// 255 bytes long.
	maxAck = 1 << 10
)

// parseAck parses data as a JetStream acknowledgement and returns the ID of the stream that
// sent it. It returns false if data is not an acknowledgement.
func parseAck(data []byte) (StreamID, bool) {
	if len(data) > maxAck || !bytes.HasPrefix(data, []byte("{")) || !bytes.Contains(data, []byte(`"stream":`)) {
		return StreamID{}, false // fast path for ordinary responses
	}
	var ack struct {
		Stream, Domain string
		Seq            *uint64
	}
	if json.Unmarshal(data, &ack) != nil || ack.Seq == nil || !isOneToken(ack.Stream) || ack.Domain != "" && !isOneToken(ack.Domain) {
		return StreamID{}, false
	}
	return StreamID{ack.Stream, ack.Domain}, true
}

// isOneToken reports whether name is a single NATS subject token. NATS allows more
// characters in its names than hawser does.
func isOneToken(name string) bool { return name != "" && !strings.ContainsAny(name, ".*> \t\r\n\x00") }

// lookup calls done once with the cache entry for the stream, fetching the entry if
// necessary. The callback runs either on the caller's goroutine or on the goroutine that
// handles responses.
func (a *Archives) lookup(s StreamID, now time.Time, done func(*Archive)) {
	a.mu.Lock()
	entry := a.Streams[s]
	switch {
	case entry != nil && !entry.expires.IsZero() && now.Before(entry.expires):
		a.mu.Unlock()
		done(entry)
		return
	case entry != nil && entry.expires.IsZero():
		entry.waiting = append(entry.waiting, done) // bounded by the number of requests in flight
		a.mu.Unlock()
		return
	}
	if len(a.Streams) >= maxArchives {
		clear(a.Streams) // safe because pending lookups keep a reference to their entry
	}
	entry = &Archive{waiting: []func(*Archive){done}}
	a.Streams[s] = entry
	a.mu.Unlock()
	a.FetchInfo(s, func(answer []byte, err error) {
		subjects, known := parseStreamInfo(answer, err)
		a.mu.Lock()
		waiting := entry.waiting
		entry.expires, entry.subjects, entry.known, entry.waiting = now, subjects, known, nil
		if known { // failures are not cached
			entry.expires = now.Add(archiveTTL)
		}
		a.mu.Unlock()
		for _, done := range waiting {
			done(entry)
		}
	})
}

// parseStreamInfo extracts the subjects from a JetStream stream info response.
func parseStreamInfo(answer []byte, err error) (subjects []string, known bool) {
	var info struct {
		Error  *struct{ Code int }
		Config struct{ Subjects []string }
	}
	if err != nil || json.Unmarshal(answer, &info) != nil {
		return nil, false
	}
	if info.Error != nil {
		return nil, info.Error.Code == 404
	}
	return info.Config.Subjects, true
}

// isStoredSubject reports whether the stream stores messages published to subject.
func (a *Archive) isStoredSubject(subject string) bool {
	return slices.ContainsFunc(a.subjects, func(pattern string) bool { return names.Match(pattern, subject) })
}

// handleStreamAck handles m if it looks like a JetStream acknowledgement. It reports
// whether m was handled.
//
// If the stream identified in m stores the request's subject, m is discarded, and the
// request continues to wait for the service. Otherwise m is the service's own response,
// which merely forwards an acknowledgement, and m completes the request. While the stream
// is being looked up, m is retained as a fallback in case no other response arrives.
func (r *Requests) handleStreamAck(id uint64, m *nats.Msg) bool {
	if r.Archives == nil || len(m.Header) > 0 {
		return false
	}
	s, ok := parseAck(m.Data)
	subject := r.subjectOf(id)
	if !ok || subject == "" {
		return false
	}
	r.setFallback(id, m.Data)
	r.Archives.lookup(s, time.Now(), func(a *Archive) {
		switch {
		case a.isStoredSubject(subject):
			r.setFallback(id, nil)
		case a.known:
			r.Finish(id, m)
		}
	})
	return true
}

func (r *Requests) subjectOf(id uint64) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.pending[id]; e != nil {
		return e.Value.(*call).subject
	}
	return ""
}

// setFallback sets the response to use if the request reaches its deadline. Passing nil
// clears the fallback.
func (r *Requests) setFallback(id uint64, data []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.pending[id]; e != nil {
		e.Value.(*call).fallback = data
	}
}
