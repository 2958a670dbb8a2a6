package history

import (
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/streams"
)

// Every read of a channel starts at the channel's floor, which hides the messages that a replica has not removed yet or
// has restored after a crash. See "Purges" in DESIGN.md.

// floorsPerGeneration is half of the number of floors that a node keeps for one stream.
const floorsPerGeneration = 1 << 14

// A floor is the lowest sequence number that a read of one channel may return.
type floor struct {
	seq uint64
	// searchedAt is the time of the latest raise that a search of the channel has taken into account, or 0.
	searchedAt int64
}

// floors holds the floors of a stream's recently purged or searched channels, by subject. It may forget a floor,
// because minLast and a new search have the same effect. It is guarded by Stream.mu, and is valid for one epoch.
type floors struct {
	recent, older map[string]floor
	// minLast is the last sequence number that a replica needs in order to have every purge that has succeeded.
	minLast uint64
}

func (fs *floors) get(subject string) floor {
	if f, found := fs.recent[subject]; found {
		return f
	}
	return fs.older[subject]
}

func (fs *floors) raise(subject string, to floor) {
	old := fs.get(subject)
	if fs.recent == nil || len(fs.recent) >= floorsPerGeneration {
		fs.recent, fs.older = map[string]floor{}, fs.recent
	}
	fs.recent[subject] = floor{max(old.seq, to.seq), max(old.searchedAt, to.searchedAt)}
}

// RecordPurge makes this node's later reads of a channel start at the last marker of a purge.
func (s *Stream) RecordPurge(subject, epoch string, marker uint64) {
	s.mu.Lock()
	isSameEpoch := s.epoch == epoch
	if isSameEpoch {
		s.readFloors.raise(subject, floor{seq: marker})
		s.readFloors.minLast = max(s.readFloors.minLast, marker)
	}
	s.mu.Unlock()
	if !isSameEpoch {
		s.invalidate() // the next check sets minLast
	}
}

func (s *Stream) minLast() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.readFloors.minLast
}

// mayBeRestored reports whether a channel's messages, of which count are stored from the first one onward, may include
// some that NATS has restored.
func (s *Stream) mayBeRestored(messages []streams.Message, count int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(messages) > 0 && s.raises.mayHaveRestored(&messages[0], count)
}

// getAboveFloor sends a query for the messages of one channel.
func (r *Reader) getAboveFloor(
	s *Stream,
	q streams.Query,
	headers func(nats.Header, *streams.Message),
	done func(streams.Response),
) {
	s.mu.Lock()
	known, raised, epoch := s.readFloors.get(q.NextFor), s.raises, s.epoch
	q.MinLast = s.readFloors.minLast
	s.mu.Unlock()
	if q.Seq < known.seq {
		q.Seq, q.IsAnchored = known.seq, false
	}
	r.getStored(s, q, headers, func(a streams.Response) {
		if known.searchedAt >= raised.latest() || !s.mayBeRestored(a.Messages, len(a.Messages)+int(a.Pending)) {
			done(a)
			return
		}
		search := &floorSearch{reader: r, stream: s, raises: raised, found: make([][]uint64, len(raised))}
		search.done = func(failure streams.Response) {
			if failure.Err != nil {
				done(failure)
				return
			}
			s.mu.Lock()
			if s.epoch == epoch {
				s.readFloors.raise(q.NextFor, floor{search.floor, raised.latest()})
			}
			s.mu.Unlock()
			r.getAboveFloor(s, q, headers, done)
		}
		search.read(streams.Query{
			Seq: 1, NextFor: q.NextFor, MinLast: q.MinLast, Batch: streams.PageMessages, MaxBytes: streams.PageBytes,
		})
	})
}

// hasFloor reports whether a query reads one channel.
func hasFloor(q *streams.Query) bool {
	return q.NextFor != "" && q.From == nil && !strings.HasSuffix(q.NextFor, ">")
}

// A floorSearch reads a whole channel to find its floor. It is owned by readLoop.
type floorSearch struct {
	reader *Reader
	stream *Stream
	raises raises
	done   func(failure streams.Response)

	floor uint64
	found [][]uint64 // for each raise, the newest messages from before it; at most its limit
}

func (f *floorSearch) read(q streams.Query) {
	f.reader.getStored(f.stream, q, f.reader.parseHeaders, func(a streams.Response) {
		for i := range a.Messages {
			f.add(&a.Messages[i])
		}
		if a.Err != nil || a.Pending == 0 || len(a.Messages) == 0 {
			f.done(streams.Response{Err: a.Err})
			return
		}
		q.Seq = a.Messages[len(a.Messages)-1].Seq + 1
		f.read(q)
	})
}

func (f *floorSearch) add(m *streams.Message) {
	if f.floor == 0 || m.Marker { // a later crash can restore only messages that are older than the first one
		f.floor = m.Seq
	}
	for i, r := range f.raises {
		if m.Seq > r.last || !r.mayFollow(m) {
			continue
		}
		if f.found[i] = append(f.found[i], m.Seq); int64(len(f.found[i])) > r.limit {
			f.found[i] = f.found[i][1:]
			f.floor = max(f.floor, f.found[i][0])
		}
	}
}

// skipPurged returns the messages from the last purge marker onward.
func skipPurged(messages []streams.Message) []streams.Message {
	for i, m := range slices.Backward(messages) {
		if m.Marker {
			return messages[i:]
		}
	}
	return messages
}
