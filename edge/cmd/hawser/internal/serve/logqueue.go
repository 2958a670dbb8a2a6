package serve

import (
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	// logPatience is how long a goroutine waits for its line to be written.
	logPatience = 200 * time.Millisecond
	// maxQueuedLog is the size of the lines that wait for a stalled output. Further lines are dropped.
	maxQueuedLog = 1 << 20
)

// A logQueue keeps a log on a stalled disk from blocking the goroutines that react to the stall. While the output
// keeps up, Write returns after the line has been written, so a crash or an upgrade loses none.
type logQueue struct {
	// Immutable.
	out    io.Writer
	direct *slog.Logger // writes to out

	mu      sync.Mutex
	lines   [][]byte      // guarded by mu, like all following fields
	size    int           // of lines
	dropped int           // number of lines that did not fit and have not been reported
	idle    chan struct{} // closed when drain returns; nil unless drain is running
}

func newLogQueue(out io.Writer, direct *slog.Logger) *logQueue {
	return &logQueue{out: out, direct: direct}
}

// Write takes one line. A slog handler makes one call at a time, so drain is still running only if a line was late.
func (q *logQueue) Write(line []byte) (int, error) {
	if written := q.add(line); written != nil {
		patience := time.NewTimer(logPatience)
		defer patience.Stop()
		select {
		case <-written:
		case <-patience.C:
		}
	}
	return len(line), nil
}

// add queues a line. It returns nil if the output is already behind.
func (q *logQueue) add(line []byte) (written <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.dropped > 0 || q.size >= maxQueuedLog {
		q.dropped++
		return nil
	}
	q.lines, q.size = append(q.lines, slices.Clone(line)), q.size+len(line)
	if q.idle != nil {
		return nil
	}
	q.idle = make(chan struct{})
	go q.drain() // flush waits for it
	return q.idle
}

// drain writes lines until none is left. Each line has its own write, because a pipe keeps only small writes whole.
func (q *logQueue) drain() {
	for {
		lines, dropped := q.take()
		if len(lines) == 0 {
			return
		}
		for _, line := range lines {
			_, _ = q.out.Write(line) // there is nowhere to report the error
		}
		if dropped > 0 {
			q.direct.Warn("dropped log lines, because the log's disk or reader had stalled", "lines", dropped)
		}
	}
}

// take empties the queue. If there is no line, it records that drain ends.
func (q *logQueue) take() (lines [][]byte, dropped int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	lines, dropped = q.lines, q.dropped
	q.lines, q.size, q.dropped = nil, 0, 0
	if len(lines) == 0 {
		close(q.idle)
		q.idle = nil
	}
	return lines, dropped
}

// flush waits until the queued lines have been written.
func (q *logQueue) flush() {
	q.mu.Lock()
	idle := q.idle
	q.mu.Unlock()
	if idle != nil {
		<-idle
	}
}
