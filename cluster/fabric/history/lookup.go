package history

import (
	"encoding/json"

	"hawser/cluster/fabric/history/index"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// indexEntry is what the index knows about one channel. The zero value describes an empty index.
type indexEntry struct {
	head  index.Head
	spans index.Spans
}

// A lookup is a request for one channel's indexEntry.
type lookup struct {
	key  index.Key
	done func(indexEntry, *status.Error)
}

// A lookupBatcher combines the lookups in the index of one epoch, so that a bucket is read once for
// all channels that are waiting for it. It exists while it has lookups, and is owned by readLoop.
type lookupBatcher struct {
	reader  *Reader
	epoch   string
	stream  *Stream
	waiting map[int][]lookup // keyed by bucket; at most one lookup per pending read
	order   []int            // the keys of waiting, oldest first
}

// lookUp reads a channel's entry in the index and calls done on readLoop.
func (r *Reader) lookUp(s *Stream, epoch, subject string, done func(indexEntry, *status.Error)) {
	b, running := r.lookups[epoch]
	if !running {
		b = &lookupBatcher{reader: r, epoch: epoch, stream: s, waiting: map[int][]lookup{}}
		r.lookups[epoch] = b
	}
	key := index.KeyOf(subject)
	if b.waiting[key.Bucket()] == nil {
		b.order = append(b.order, key.Bucket())
	}
	b.waiting[key.Bucket()] = append(b.waiting[key.Bucket()], lookup{key, done})
	if !running {
		b.sendNext()
	}
}

// sendNext reads the head and the next buckets in one request, so that the buckets are at least as
// recent as the head.
func (b *lookupBatcher) sendNext() {
	r := b.reader
	if len(b.order) == 0 {
		delete(r.lookups, b.epoch)
		return
	}
	n := min(len(b.order), indexBatch)
	subjects, batch := []string{r.index.head(b.epoch)}, make([][]lookup, n)
	for i, number := range b.order[:n] {
		subjects, batch[i] = append(subjects, r.index.bucket(b.epoch, number)), b.waiting[number]
		delete(b.waiting, number)
	}
	b.order = b.order[n:]
	r.queueOther(b.stream, r.subjectOf(b.stream, r.index.stream), lastOf(subjects...), func(a streams.Response) {
		b.complete(batch, subjects, a)
		b.sendNext()
	})
}

// complete treats an index that does not exist as empty.
func (b *lookupBatcher) complete(batch [][]lookup, subjects []string, a streams.Response) {
	if a.Err == status.ErrNoStream {
		a.Err = nil
	}
	found, _ := bySubject(a)
	var head index.Head
	valid := json.Unmarshal(found[subjects[0]].Data, &head) == nil
	for i, lookups := range batch {
		bucket := index.Bucket(found[subjects[i+1]].Data)
		for _, l := range lookups {
			if valid {
				l.done(indexEntry{head, bucket.Find(l.key)}, nil)
			} else {
				l.done(indexEntry{}, a.Err)
			}
		}
	}
}

// requestIndexUpdate asks the leader node to add the stream's latest messages to the index. It calls
// done on readLoop after the response, or with an error if there is none. Concurrent calls for one
// stream share a request.
func (r *Reader) requestIndexUpdate(s *Stream, done func(*status.Error)) {
	waiting, sent := r.indexRequests[s]
	r.indexRequests[s] = append(waiting, done)
	if sent {
		return
	}
	r.queue = append(r.queue, &get{stream: s, subject: r.index.request, plain: []byte(s.Name), done: func(a streams.Response) {
		all := r.indexRequests[s]
		delete(r.indexRequests, s)
		for _, done := range all {
			done(a.Err)
		}
	}})
}
