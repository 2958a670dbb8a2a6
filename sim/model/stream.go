package model

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/history"
)

// stream is what a class with history keeps in NATS, with the rules of
// JetStream that the fabric relies on: numbers without reuse, the oldest go
// first, each message knows the one before it of its subject.
type stream struct {
	name     string
	keeps    int // messages of a subject
	age      time.Duration
	created  time.Time
	epochs   int // so far
	first    uint64
	last     uint64
	messages []stored // numbers from first on, without holes; one without a Seq was removed
	leaving  []uint64 // messages that went too lately for all replicas to know
	subjects map[string]*kept
	ids      map[string]uint64 // of publishers, to know a message again
}

type stored struct {
	fabric.StoredMessage
	at   time.Duration
	gone time.Duration // when others took its place; 0: it is there
}

// kept are the numbers of one subject's messages. The oldest of them have gone,
// which a replica that lags does not know yet.
type kept struct {
	seqs []uint64
	gone int
}

func newStream(name string, class history.Class, created time.Time) *stream {
	s := &stream{name: name, keeps: class.MaxMessages, age: class.MaxAge}
	s.begin(created)
	return s
}

// begin makes the stream anew, as another one with its name.
func (s *stream) begin(created time.Time) {
	s.created, s.epochs = created, s.epochs+1
	s.first, s.last, s.messages, s.leaving = 1, 0, nil, nil
	s.subjects, s.ids = make(map[string]*kept), make(map[string]uint64)
}

func (s *stream) epoch() string { return fmt.Sprintf("%s.%d", s.name, s.epochs) }

// add stores a message; again reports that it was there already.
func (s *stream) add(now time.Duration, at, subject, id string, data []byte) (m *fabric.StoredMessage, again bool) {
	if seq := s.ids[id]; id != "" && seq > 0 {
		return &fabric.StoredMessage{Seq: seq}, true
	}
	of := s.subjects[subject]
	if of == nil {
		of = new(kept)
		s.subjects[subject] = of
	}
	s.expire(now)
	s.last++
	next := stored{StoredMessage: fabric.StoredMessage{Subject: subject, Seq: s.last, Time: at, Data: data}, at: now}
	if n := len(of.seqs); n > 0 {
		next.Prev = of.seqs[n-1]
	}
	if id != "" {
		s.ids[id] = s.last
	}
	s.messages = append(s.messages, next)
	of.seqs = append(of.seqs, s.last)
	if s.keeps > 0 && len(of.seqs)-of.gone > s.keeps {
		oldest := of.seqs[of.gone]
		of.gone++
		s.messages[oldest-s.first].gone = max(now, 1)
		s.leaving = append(s.leaving, oldest)
	}
	return &next.StoredMessage, false
}

// expire removes what is too old, and what all replicas know to have gone.
func (s *stream) expire(now time.Duration) {
	for len(s.leaving) > 0 {
		seq := s.leaving[0]
		if seq >= s.first && s.messages[seq-s.first].Seq > 0 {
			if now-s.messages[seq-s.first].gone <= replicaLag {
				break
			}
			s.remove(seq)
		}
		s.leaving = s.leaving[1:]
	}
	for s.age > 0 && len(s.messages) > 0 && now-s.messages[0].at > s.age {
		s.remove(s.first)
	}
}

// remove takes out the oldest message of a subject.
func (s *stream) remove(seq uint64) {
	m := &s.messages[seq-s.first]
	of := s.subjects[m.Subject]
	of.seqs, of.gone = of.seqs[1:], max(0, of.gone-1)
	*m = stored{at: m.at} // end searches by time
	for len(s.messages) > 0 && s.messages[0].Seq == 0 {
		s.messages = s.messages[1:]
		s.first++
	}
}

// purge removes all messages; numbers go on.
func (s *stream) purge() {
	s.messages, s.leaving, s.first = nil, nil, s.last+1
	clear(s.subjects)
}

// begins is the number of the first message that is there.
func (s *stream) begins() uint64 {
	i := 0
	for i < len(s.messages) && (s.messages[i].Seq == 0 || s.messages[i].gone > 0) {
		i++
	}
	return s.first + uint64(i)
}

// end is the last number that a replica knows which is where all were then.
func (s *stream) end(then time.Duration) uint64 {
	i := sort.Search(len(s.messages), func(i int) bool { return s.messages[i].at > then })
	return s.first + uint64(i) - 1
}

// read answers a direct get, by a replica that is where all were then.
func (s *stream) read(q fabric.StreamQuery, then time.Duration) (a fabric.StreamAnswer) {
	if len(q.MultiLast) > 0 {
		return s.lasts(q.MultiLast, then)
	}
	seqs, bytes := s.from(q, then), 0
	for i, seq := range seqs {
		m := s.messages[seq-s.first]
		bytes += len(m.Data)
		if i > 0 && (i == q.Batch || q.MaxBytes > 0 && bytes > q.MaxBytes) {
			a.Pending = uint64(len(seqs) - i)
			break
		}
		a.Messages = append(a.Messages, m.StoredMessage)
	}
	return a
}

// from are the numbers of the messages that fit a query.
func (s *stream) from(q fabric.StreamQuery, then time.Duration) (seqs []uint64) {
	end := s.end(then)
	if q.NextFor == "" {
		for i := max(q.Seq, s.first); i <= end; i++ {
			if s.messages[i-s.first].isThere(then) {
				seqs = append(seqs, i)
			}
		}
		return seqs
	}
	if of := s.subjects[q.NextFor]; of != nil {
		seqs = of.seqs
		for len(seqs) > 0 && !s.messages[seqs[0]-s.first].isThere(then) {
			seqs = seqs[1:]
		}
	}
	i, _ := slices.BinarySearch(seqs, q.Seq)
	j, _ := slices.BinarySearch(seqs, end+1)
	return seqs[min(i, j):j]
}

func (m *stored) isThere(then time.Duration) bool { return m.Seq > 0 && (m.gone == 0 || m.gone > then) }

func (s *stream) lasts(subjects []string, then time.Duration) (a fabric.StreamAnswer) {
	for _, subject := range subjects {
		seqs := s.from(fabric.StreamQuery{NextFor: subject}, then)
		if len(seqs) > 0 {
			a.Messages = append(a.Messages, s.messages[seqs[len(seqs)-1]-s.first].StoredMessage)
			a.UpTo = s.end(then)
		}
	}
	slices.SortFunc(a.Messages, func(a, b fabric.StoredMessage) int { return int(a.Seq) - int(b.Seq) })
	return a
}
