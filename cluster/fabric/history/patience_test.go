package history

import (
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

// startReader returns a running Reader without a connection. It must be called in a bubble.
func startReader(t *testing.T) *Reader {
	r := newReader(Config{Now: time.Now, FetchRate: 1000}, nil)
	go r.readLoop(t.Context())
	return r
}

// readDuring makes a read whose attempts fail with cause for the given time, and returns its result.
func readDuring(
	r *Reader,
	s *Stream,
	outage time.Duration,
	cause *status.Error,
) (err *status.Error, took time.Duration) {
	began, result := time.Now(), make(chan *status.Error, 1)
	finish := func(err *status.Error) { result <- err }
	var attempt func()
	attempt = func() {
		err := cause
		if time.Since(began) >= outage {
			err = nil
		}
		if !r.Repeat(s, began, err, attempt, finish) {
			finish(err)
		}
	}
	r.Do(attempt)
	err = <-result
	return err, time.Since(began)
}

// TestReadWaitsForLeader verifies that a read outlasts an election, and that other failures are reported at once.
func TestReadWaitsForLeader(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		r := startReader(t)
		replicated, single := &Stream{}, &Stream{}
		replicated.replicas.Want = 3
		for _, step := range []struct {
			name         string
			stream       *Stream
			outage, took time.Duration
			cause, want  *status.Error
		}{
			{"an election", replicated, 2 * time.Second, 2 * time.Second, status.ErrNoStream, nil},
			{"a change of the core node", replicated, time.Second, time.Second, status.ErrDown, nil},
			{"another error", replicated, time.Second, 0, status.ErrFetchesFull, status.ErrFetchesFull},
			{"a single replica", single, time.Second, 0, status.ErrNoStream, status.ErrNoStream},
			{"a lasting failure", replicated, time.Hour, maxReadWait, status.ErrNoStream, status.ErrNoStream},
			{"the next read", replicated, time.Hour, 0, status.ErrNoStream, status.ErrNoStream},
			{"the recovery", replicated, 0, 0, nil, nil},
			{"a later election", replicated, time.Second, time.Second, status.ErrReadTimeout, nil},
		} {
			if err, took := readDuring(r, step.stream, step.outage, step.cause); err != step.want || took != step.took {
				t.Errorf("%s: got %v after %v, want %v after %v", step.name, err, took, step.want, step.took)
			}
		}
	})
}

// TestRequestIsHedged verifies that a read does not wait for a frozen replica, and sends no copy after the response.
func TestRequestIsHedged(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		r, copies := startReader(t), make(chan uint64, 16)
		responses := make(chan streams.Response, 1)
		r.Do(func() {
			r.request = func(g *get) error {
				copies <- g.id
				return nil
			}
			r.hedge(&get{plain: []byte{}, done: func(a streams.Response) { responses <- a }}, hedgeBackoff.First)
		})
		ticks.Sleep(t.Context(), 4*hedgeBackoff.First)
		if len(copies) != 2 {
			t.Fatalf("got %d copies, want 2", len(copies))
		}
		r.replies <- &nats.Msg{Subject: strconv.FormatUint(<-copies, 36), Data: []byte("first copy")}
		if a := <-responses; len(a.Messages) != 1 || string(a.Messages[0].Data) != "first copy" {
			t.Errorf("got %+v, want the response to the first copy", a)
		}
		ticks.Sleep(t.Context(), time.Minute)
		if len(copies) != 1 {
			t.Errorf("%d copies followed the response", len(copies)-1)
		}
	})
}

// TestCopiesOutlastBadLuck verifies that a request reaches a healthy replica even if ten copies reach a frozen one,
// and that the copies for a slower stream are not sent more often than the first.
func TestCopiesOutlastBadLuck(t *testing.T) {
	for first, want := range map[time.Duration]int{hedgeBackoff.First: 11, 450 * time.Millisecond: 4} {
		testkit.Bubble(t, func(t *testing.T) {
			r, copies := startReader(t), make(chan uint64, 64)
			r.Do(func() {
				r.request = func(g *get) error {
					copies <- g.id
					return nil
				}
				r.hedge(&get{plain: []byte{}}, first)
			})
			ticks.Sleep(t.Context(), streams.ReadTimeout)
			if len(copies) != want {
				t.Errorf("got %d copies after a first wait of %v, want %d", len(copies), first, want)
			}
		})
	}
}
