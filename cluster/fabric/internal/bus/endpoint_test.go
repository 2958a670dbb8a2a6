package bus

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/tests/testkit"
)

// TestDrainEndsWithTheLastLane verifies that DrainLanes waits for every lane, and for no timer.
func TestDrainEndsWithTheLastLane(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const busyTime = time.Microsecond
		e := &Endpoint{Lanes: []*Lane{{In: make(chan *nats.Msg, 2)}, {In: make(chan *nats.Msg, 2)}}}
		go func() {
			for _, n := range e.Lanes {
				<-time.After(busyTime)
				<-n.In
				e.CountFlush()
			}
		}()
		began := time.Now()
		if err := e.DrainLanes(t.Context()); err != nil || time.Since(began) != 2*busyTime {
			t.Errorf("got %v after %v, want success after %v", err, time.Since(began), 2*busyTime)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if e.DrainLanes(ctx) == nil {
			t.Error("the lanes have stopped, but count as drained")
		}
	})
}
