package app

import (
	"context"
	"io"
	"sync"
	"time"
	"unicode/utf8"

	"hawser/proto/support/wakeup"
)

// maxPendingBytes is the amount of unsent text at which writes block.
const maxPendingBytes = 64 << 10

// buffer passes text from the application's writes to the goroutine that sends it.
type buffer struct {
	life    context.Context // ends when no more text will be sent
	written chan struct{}   // capacity 1; signals new text; never closed
	room    chan struct{}   // capacity 1; signals that text was taken; never closed
	closed  chan struct{}   // closed after the status is set

	writeMu sync.Mutex // keeps concurrent writes from interleaving

	mu      sync.Mutex
	pending []byte // guarded by mu
	status  string // guarded by mu; the key's final status, or "" while more text may follow
}

func newBuffer(life context.Context) *buffer {
	return &buffer{
		life:    life,
		written: make(chan struct{}, 1),
		room:    make(chan struct{}, 1),
		closed:  make(chan struct{}),
	}
}

// Write adds p to the pending text. It blocks while the buffer is full.
func (b *buffer) Write(p []byte) (n int, err error) {
	b.writeMu.Lock()
	defer b.writeMu.Unlock()
	for b.life.Err() == nil {
		b.mu.Lock()
		if b.status != "" {
			b.mu.Unlock()
			return n, io.ErrClosedPipe
		}
		fits := min(len(p)-n, maxPendingBytes-len(b.pending))
		b.pending = append(b.pending, p[n:n+fits]...)
		b.mu.Unlock()
		wakeup.Send(b.written)
		n += fits
		if n == len(p) {
			return n, nil
		}
		select {
		case <-b.room:
		case <-b.life.Done():
		}
	}
	return n, context.Cause(b.life)
}

// close ends the text. It must be called once.
func (b *buffer) close(failed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.status = "done"
	if failed {
		b.status = "cancelled"
	}
	close(b.closed)
}

// take removes and returns the pending text, and the final status if the text has ended. An
// incomplete character stays in the buffer until its remaining bytes are written.
func (b *buffer) take() (text, status string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	end := len(b.pending)
	for i := max(0, end-utf8.UTFMax+1); i < end && b.status == ""; i++ {
		if !utf8.FullRune(b.pending[i:]) {
			end = i
		}
	}
	text = string(b.pending[:end])
	if !utf8.ValidString(text) {
		// Replaces each invalid byte, so the result does not depend on how the text was split.
		text = string([]rune(text))
	}
	b.pending = append(b.pending[:0], b.pending[end:]...)
	wakeup.Send(b.room)
	return text, b.status
}

// wait waits for the "pause" duration, and then for a write, but no longer than "patience". It
// returns early if the text ends.
func (b *buffer) wait(pause, patience time.Duration) error {
	var written <-chan struct{}
	for _, d := range []time.Duration{pause, patience} {
		select {
		case <-time.After(d):
		case <-written:
		case <-b.closed:
		case <-b.life.Done():
		}
		written = b.written
	}
	return context.Cause(b.life)
}
