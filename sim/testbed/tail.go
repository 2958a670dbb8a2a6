package testbed

import (
	"bytes"
	"strings"
	"sync"
)

// tailBytes is the number of bytes of recent output that a Tail returns.
const tailBytes = 32 << 10

// Tail is an io.Writer that retains the most recent part of a log. It is safe for
// concurrent use.
type Tail struct {
	line func([]byte) // optional callback; Write calls it for each complete line

	mu   sync.Mutex
	text []byte // guarded by mu
	part []byte // guarded by mu; the incomplete last line
}

// NewTail returns a Tail that passes each complete line, without its newline, to the given
// callback. The callback must not retain the slice.
func NewTail(line func([]byte)) *Tail { return &Tail{line: line} }

// Write implements io.Writer.
func (t *Tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.text = append(t.text, p...); len(t.text) > 2*tailBytes {
		t.text = append(t.text[:0], t.text[len(t.text)-tailBytes:]...)
	}
	if t.line == nil {
		return len(p), nil
	}
	t.part = append(t.part, p...)
	for {
		i := bytes.IndexByte(t.part, '\n')
		if i < 0 {
			return len(p), nil
		}
		t.line(t.part[:i])
		t.part = append(t.part[:0], t.part[i+1:]...)
	}
}

// String returns the end of the log, starting at a line boundary.
func (t *Tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := t.text
	if len(text) > tailBytes {
		text = text[len(text)-tailBytes:]
		text = text[bytes.IndexByte(text, '\n')+1:]
	}
	return string(text)
}

// LastLine returns the last line, even if it is incomplete.
func (t *Tail) LastLine() string {
	text := strings.TrimSpace(t.String())
	return text[strings.LastIndexByte(text, '\n')+1:]
}
