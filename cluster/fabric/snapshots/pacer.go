package snapshots

import (
	"bufio"
	"time"
)

// nats-server abandons a restore if it cannot accept a chunk within 5 s (see processStreamRestore). It accepts a chunk
// only after it has stored the earlier messages, and it may sync each of them. A chunk of compressed messages can thus
// stand for minutes of work.

const (
	// batchTime is how long NATS should take to store one batch. It leaves room for a disk that becomes ten times slower.
	batchTime = 500 * time.Millisecond
	// batchBytes ends a batch of large messages early.
	batchBytes = 1 << 20
)

// A pacer sends a snapshot in chunks, and divides its messages into batches that NATS can store within batchTime.
// A batch ends with a chunk.
type pacer struct {
	*bufio.Writer
	maxBatch int

	batch    int           // the limit on the messages of the current batch
	messages int           // in the current batch
	bytes    int64         // of those messages
	slowest  time.Duration // the longest time that NATS has taken to accept a chunk of the current batch
}

func newPacer(chunkSize, maxBatch int, send func(chunk []byte) error) *pacer {
	p := &pacer{maxBatch: maxBatch, batch: 1}
	p.Writer = bufio.NewWriterSize(chunkWriter{chunkSize, func(chunk []byte) error {
		began := time.Now()
		err := send(chunk)
		p.slowest = max(p.slowest, time.Since(began))
		return err
	}}, chunkSize)
	return p
}

// add counts a message that has been written, and reports whether the batch is full.
func (p *pacer) add(bytes int64) (isFull bool) {
	p.messages, p.bytes = p.messages+1, p.bytes+bytes
	return p.messages >= p.batch || p.bytes >= batchBytes
}

// endBatch sends the rest of the batch, and chooses the size of the next one. The measured time is that of the
// previous batch, so a batch can double twice before its cost is known.
func (p *pacer) endBatch() error {
	err := p.Flush()
	switch {
	case p.slowest > batchTime:
		p.batch = max(1, int(time.Duration(p.messages)*batchTime/p.slowest))
	case p.slowest < batchTime/4 && p.messages == p.batch: // a few large messages say nothing about many small ones
		p.batch = min(2*p.batch, p.maxBatch)
	}
	p.messages, p.bytes, p.slowest = 0, 0, 0
	return err
}

// A chunkWriter passes data to send in parts of limited size.
type chunkWriter struct {
	size int
	send func([]byte) error
}

func (w chunkWriter) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		chunk := p[n:min(n+w.size, len(p))]
		if err = w.send(chunk); err == nil {
			n += len(chunk)
		}
	}
	return n, err
}
