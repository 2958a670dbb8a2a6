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

// JetStream acknowledges whatever has a reply subject and is in a stream. So an
// application's archive over hw.rpc.> answers each call before the service does.
// Archives finds out which streams do, by the names in their acknowledgements.
type Archives struct {
	Ask func(StreamID, func([]byte, error)) // asks JetStream for the state of a stream; done is called once

	mu      sync.Mutex
	Streams map[StreamID]*Archive // at most maxArchives
}

// StreamID names the stream of an acknowledgement.
type StreamID struct{ Stream, Domain string }

// Archive is what is known of one stream.
type Archive struct {
	until    time.Time // to ask again from then on; zero: it was not answered yet
	subjects []string  // what it stores
	known    bool      // false: JetStream does not say
	waiting  []func(*Archive)
}

const (
	// maxArchives bounds the streams that are remembered. Applications have a few.
	maxArchives = 64
	// archiveAge is how long it takes until a change of a stream is seen.
	archiveAge = time.Minute
	// maxAck is longer than any acknowledgement: names of streams have at most 255
	// bytes.
	maxAck = 1 << 10
)

// readAck returns the stream that a message without headers says it is from; false:
// it is no acknowledgement.
func readAck(data []byte) (StreamID, bool) {
	if len(data) > maxAck || !bytes.HasPrefix(data, []byte("{")) || !bytes.Contains(data, []byte(`"stream":`)) {
		return StreamID{}, false // most answers: they are not parsed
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

// isOneToken reports whether a name of NATS, which may have more characters than ours,
// is one part of a subject.
func isOneToken(name string) bool { return name != "" && !strings.ContainsAny(name, ".*> \t\r\n\x00") }

// find calls done once with what is known of a stream, from the goroutine of the
// caller or of answers.
func (a *Archives) find(s StreamID, now time.Time, done func(*Archive)) {
	a.mu.Lock()
	entry := a.Streams[s]
	switch {
	case entry != nil && !entry.until.IsZero() && now.Before(entry.until):
		a.mu.Unlock()
		done(entry)
		return
	case entry != nil && entry.until.IsZero():
		entry.waiting = append(entry.waiting, done) // as many as there are calls in flight
		a.mu.Unlock()
		return
	}
	if len(a.Streams) >= maxArchives {
		clear(a.Streams) // those that are asked for keep their entry
	}
	entry = &Archive{waiting: []func(*Archive){done}}
	a.Streams[s] = entry
	a.mu.Unlock()
	a.Ask(s, func(answer []byte, err error) {
		subjects, known := readStream(answer, err)
		a.mu.Lock()
		waiting := entry.waiting
		entry.until, entry.subjects, entry.known, entry.waiting = now, subjects, known, nil
		if known { // else the next call asks again
			entry.until = now.Add(archiveAge)
		}
		a.mu.Unlock()
		for _, done := range waiting {
			done(entry)
		}
	})
}

// readStream returns the subjects of a stream from what JetStream says of it.
func readStream(answer []byte, err error) (subjects []string, known bool) {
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

// has reports whether the stream stores what is published to subject.
func (a *Archive) has(subject string) bool {
	return slices.ContainsFunc(a.subjects, func(pattern string) bool { return names.Match(pattern, subject) })
}

// isArchived reports whether an answer looks like the acknowledgement of a stream.
// If that stream stores the call's subject, the service's answer is still to come.
// Else the service itself gave this answer, as one does that passes on an
// acknowledgement. Until JetStream has said which it is, the answer is kept, and is
// used if no other comes.
func (r *Requests) isArchived(id uint64, m *nats.Msg) bool {
	if r.Archives == nil || len(m.Header) > 0 {
		return false
	}
	s, ok := readAck(m.Data)
	subject := r.subjectOf(id)
	if !ok || subject == "" {
		return false
	}
	r.hold(id, m.Data)
	r.Archives.find(s, time.Now(), func(a *Archive) {
		switch {
		case a.has(subject):
			r.hold(id, nil)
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

// hold keeps data as the answer for when the call is due; nil: there is none.
func (r *Requests) hold(id uint64, data []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.pending[id]; e != nil {
		e.Value.(*call).held = data
	}
}
