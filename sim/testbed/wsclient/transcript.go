package wsclient

import (
	"slices"
	"sync"
)

// Transcript is a growing list of lines. The zero value is empty, and it is safe for concurrent use.
type Transcript struct {
	mu    sync.Mutex
	lines []string
}

// Record appends the lines of a message.
func (t *Transcript) Record(message string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = append(t.lines, SplitLines(message)...)
}

// Since returns a copy of the lines from the given index on.
func (t *Transcript) Since(start int) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.lines[start:])
}
