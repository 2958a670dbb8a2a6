package serve

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

// stalledOutput accepts no write until it is thawed.
type stalledOutput struct {
	thawed chan struct{}
	bytes.Buffer
}

func (o *stalledOutput) Write(line []byte) (int, error) {
	<-o.thawed
	return o.Buffer.Write(line)
}

func TestStalledLogBlocksNobody(t *testing.T) {
	out := &stalledOutput{thawed: make(chan struct{})}
	q := newLogQueue(out, slog.New(slog.NewTextHandler(out, nil)))
	const total, size = 3000, 1024
	lineOf := func(i int) string { return fmt.Sprintf("%0*d", size-1, i) }
	for i := range total {
		fmt.Fprintln(q, lineOf(i))
	}
	close(out.thawed)
	q.flush()
	fmt.Fprintln(q, "afterwards")
	q.flush()

	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	kept := len(lines) - 2
	if kept < maxQueuedLog/size || kept > 2*maxQueuedLog/size {
		t.Fatalf("%d lines of %d bytes were kept, with a limit of %d bytes", kept, size, maxQueuedLog)
	}
	for i, line := range lines[:kept] {
		if line != lineOf(i) {
			t.Fatalf("line %d is %s", i, strings.TrimLeft(line, "0"))
		}
	}
	if want := fmt.Sprintf("lines=%d", total-kept); !strings.HasSuffix(lines[kept], want) || lines[kept+1] != "afterwards" {
		t.Errorf("the log ends with %q, want %s and the next line", lines[kept:], want)
	}
}
