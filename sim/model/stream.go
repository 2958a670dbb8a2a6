package model

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/streams"
)

// stream models the JetStream stream that stores the history of the channels matching one
// pattern (a history.Class). The model preserves the guarantees that package fabric relies
// on. Sequence numbers are never reused, and the oldest messages are removed first. Each
// message refers to the previous message with the same subject.
type stream struct {
	name     string
	keeps    int // maximum number of messages per subject
	age      time.Duration
	created  time.Time
	epochs   int // number of history epochs that the stream has had
	first    uint64
	last     uint64
	messages []stored // indexed by offset from the first sequence number; a removed message has Seq 0
	leaving  []uint64 // removed messages that a lagging replica may still return
	subjects map[string]*subjectIndex
	ids      map[string]uint64 // sequence numbers by message ID, for deduplication
}

type stored struct {
	streams.Message
	at   time.Duration
	gone time.Duration // when the message was evicted; 0 if it is still stored
}

// subjectIndex lists the sequence numbers of one subject's messages. The list starts with
// evicted messages, which a lagging replica may still return. The "gone" field is the
// number of those messages.
type subjectIndex struct {
	seqs []uint64
	gone int
}

func newStream(name string, class history.Class, created time.Time) *stream {
	s := &stream{name: name, keeps: class.HistoryMessages, age: class.MaxAge()}
	s.begin(created)
	return s
}

// begin recreates the stream with the same name and a new epoch.
func (s *stream) begin(created time.Time) {
	s.created, s.epochs = created, s.epochs+1
	s.first, s.last, s.messages, s.leaving = 1, 0, nil, nil
	s.subjects, s.ids = make(map[string]*subjectIndex), make(map[string]uint64)
}

func (s *stream) epoch() string { return fmt.Sprintf("%s.%d", s.name, s.epochs) }

// add stores a message and reports whether the message is a duplicate.
func (s *stream) add(now time.Duration, at, subject, id string, data []byte) (m *streams.Message, again bool) {
	if seq := s.ids[id]; id != "" && seq > 0 {
		return &streams.Message{Seq: seq}, true
	}
	of := s.subjects[subject]
	if of == nil {
		of = new(subjectIndex)
		s.subjects[subject] = of
	}
	s.expire(now)
	s.last++
	next := stored{Message: streams.Message{Subject: subject, Seq: s.last, Time: at, Data: data}, at: now}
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
	return &next.Message, false
}

// expire removes messages that have expired. It also removes evicted messages once no
// lagging replica can still return them.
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

// remove deletes a message, which must be the oldest message with its subject.
func (s *stream) remove(seq uint64) {
	m := &s.messages[seq-s.first]
	of := s.subjects[m.Subject]
	of.seqs, of.gone = of.seqs[1:], max(0, of.gone-1)
	*m = stored{at: m.at} // retain the timestamp for the binary search in stream.lastSeqAt
	for len(s.messages) > 0 && s.messages[0].Seq == 0 {
		s.messages = s.messages[1:]
		s.first++
	}
}

// purge removes all messages without resetting the sequence numbers.
func (s *stream) purge() {
	s.messages, s.leaving, s.first = nil, nil, s.last+1
	clear(s.subjects)
}

// firstSeq returns the sequence number of the oldest stored message.
func (s *stream) firstSeq() uint64 {
	i := 0
	for i < len(s.messages) && (s.messages[i].Seq == 0 || s.messages[i].gone > 0) {
		i++
	}
	return s.first + uint64(i)
}

// lastSeqAt returns the stream's last sequence number as of the given time.
func (s *stream) lastSeqAt(then time.Duration) uint64 {
	i := sort.Search(len(s.messages), func(i int) bool { return s.messages[i].at > then })
	return s.first + uint64(i) - 1
}

// read answers a JetStream direct get request using the stream's state at the given time.
func (s *stream) read(q streams.Query, then time.Duration) (a streams.Response) {
	if len(q.MultiLast) > 0 {
		return s.lastPerSubject(q.MultiLast, then)
	}
	seqs, bytes := s.matchingSeqs(q, then), 0
	for i, seq := range seqs {
		m := s.messages[seq-s.first]
		bytes += len(m.Data)
		if i > 0 && (i == q.Batch || q.MaxBytes > 0 && bytes > q.MaxBytes) {
			a.Pending = uint64(len(seqs) - i)
			break
		}
		a.Messages = append(a.Messages, m.Message)
	}
	return a
}

// matchingSeqs returns the sequence numbers of the messages that match q.
func (s *stream) matchingSeqs(q streams.Query, then time.Duration) (seqs []uint64) {
	end := s.lastSeqAt(then)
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

func (s *stream) lastPerSubject(subjects []string, then time.Duration) (a streams.Response) {
	for _, subject := range subjects {
		seqs := s.matchingSeqs(streams.Query{NextFor: subject}, then)
		if len(seqs) > 0 {
			a.Messages = append(a.Messages, s.messages[seqs[len(seqs)-1]-s.first].Message)
			a.UpTo = s.lastSeqAt(then)
		}
	}
	slices.SortFunc(a.Messages, func(a, b streams.Message) int { return int(a.Seq) - int(b.Seq) })
	return a
}
