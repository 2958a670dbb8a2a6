package simulate

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"hawser/sim/scenario"
)

// spawner is the signature of the spawn function. Tests substitute their own
// implementation.
type spawner func(ctx context.Context, program string, environ, args []string, input []byte, done <-chan struct{}, stdout, stderr io.Writer) error

// pool runs simulations in child processes, so that a crash or hang in one run does not
// affect the others.
type pool struct {
	// These fields never change.
	spawn    spawner
	program  string            // "" means the current executable
	environ  []string          // environment of the child processes
	args     []string          // arguments that follow "sim one" on a child's command line
	jobs     int               // number of child processes that run concurrently
	patience time.Duration     // how long to wait for the result of each seed
	onResult func(*seedResult) // called with the result of each seed, one call at a time
	crashLog io.Writer         // receives the output of child processes that crashed

	mu sync.Mutex // serializes onResult and writes to crashLog
}

// perChild is the maximum number of seeds that one child process runs. Batching saves time,
// because starting a child process takes about as long as a small run. The limit prevents
// leftover state from accumulating across runs.
const perChild = 16

// runBatch runs all seeds of b. It returns when every seed has a result or ctx is done.
func (p *pool) runBatch(ctx context.Context, s *scenario.Scenario, b batch) error {
	seeds := b.Seeds
	size := max(1, min(perChild, len(seeds)/p.jobs))
	if b.Exact || b.Tier == scenario.S1 {
		size = 1 // one seed per process, because the NATS client would reuse timers from the previous run's synctest bubble
	}
	batches := make(chan batch) // this function closes the channel after sending the last batch
	var children sync.WaitGroup
	errs := make([]error, p.jobs)
	for i := range p.jobs {
		children.Go(func() {
			for one := range batches {
				if errs[i] == nil {
					errs[i] = p.playBatch(ctx, s, one)
				}
			}
		})
	}
	for len(seeds) > 0 && ctx.Err() == nil {
		b.Seeds, seeds = seeds[:min(size, len(seeds))], seeds[min(size, len(seeds)):]
		batches <- b
	}
	close(batches)
	children.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// playBatch starts child processes until every seed in the batch has a result. If a child
// crashes, the seed that it was running is recorded as crashed, and a new child runs the
// remaining seeds.
func (p *pool) playBatch(ctx context.Context, s *scenario.Scenario, b batch) error {
	for len(b.Seeds) > 0 && ctx.Err() == nil {
		left, err := p.runChild(ctx, s, b)
		if err != nil {
			return err
		}
		b.Seeds = left
	}
	return nil
}

// runChild runs a batch in one child process and returns the seeds that have not been run
// yet.
func (p *pool) runChild(ctx context.Context, s *scenario.Scenario, b batch) (left []uint64, err error) {
	input, err := json.Marshal(b)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	hung := time.AfterFunc(p.patience, func() { cancel(errHung) })
	defer hung.Stop()
	left = b.Seeds
	done := make(chan struct{}) // closed after the child has reported its last result
	out := &resultWriter{onResult: func(one *seedResult) {
		hung.Reset(p.patience)
		p.deliverResult(one)
		if left = left[1:]; len(left) == 0 {
			close(done)
		}
	}}
	last := &stderrTail{}
	err = p.spawn(ctx, p.program, p.environ, append([]string{"sim", "one"}, p.args...), append(input, '\n'), done, out, last)
	switch {
	case len(left) == 0:
		return nil, nil
	case context.Cause(ctx) != nil && context.Cause(ctx) != errHung:
		return left, nil
	case out.err != nil:
		return nil, out.err
	case len(left) == len(b.Seeds) && !hasGoroutineTrace(last.text) && err != nil && context.Cause(ctx) == nil:
		first, rest := last.cause()
		return nil, fmt.Errorf("%w: %s", err, strings.TrimSpace(first+"\n"+rest)) // the child failed to start
	}
	if context.Cause(ctx) == errHung {
		err = errHung
	}
	p.logCrash(left[0], last)
	p.deliverResult(crashResult(s, b, left[0], err, last))
	return left[1:], nil
}

func (p *pool) deliverResult(one *seedResult) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.onResult(one)
}

// maxCrashLines is the number of lines printed from a crashed child's standard error.
const maxCrashLines = 60

func (p *pool) logCrash(seed uint64, last *stderrTail) {
	first, rest := last.cause()
	lines := strings.SplitAfter(first+"\n"+rest, "\n")
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(p.crashLog, "seed %d crashed:\n%s\n", seed, strings.Join(lines[:min(len(lines), maxCrashLines)], ""))
}
