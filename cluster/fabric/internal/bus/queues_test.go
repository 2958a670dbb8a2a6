package bus

import (
	"errors"
	"testing"
	"time"

	"hawser/cluster/fabric/status"
)

func TestPublishQueueIsBounded(t *testing.T) {
	l := &Link{InOrder: true, connected: true}
	l.maxPayload.Store(100)
	p := NewPublisher(l, 2, 10)
	push := func(size int) error { return status.OrNil(p.Push(Outgoing{Subject: "s", Data: make([]byte, size)})) }
	if err := push(50); err != nil {
		t.Fatalf("one message of any size: %v", err)
	}
	if err := push(1); err != status.ErrPublishFull {
		t.Errorf("got %v, want %v", err, status.ErrPublishFull)
	}
	p.Take(nil)
	if err := errors.Join(push(1), push(1)); err != nil {
		t.Fatal(err)
	}
	if err := push(1); err != status.ErrPublishFull {
		t.Errorf("got %v, want %v", err, status.ErrPublishFull)
	}
	if n := p.Refused.Load(); n != 2 {
		t.Errorf("got %d refused, want 2", n)
	}
	p.Take(nil)
	if !p.close() {
		t.Error("an empty queue did not close")
	}
	if err := push(1); err != status.ErrStopping {
		t.Errorf("got %v, want %v", err, status.ErrStopping)
	}
}

func TestAsksAreBounded(t *testing.T) {
	l := &Link{InOrder: true, connected: true}
	n := NewNodes(t.Context(), "hw", l, NewPublisher(l, 1, 1))
	for range maxNodeRequests {
		if _, err := n.Requests.register(&call{method: "x", done: func([]byte, error) {}}, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := n.Ask(t.Context(), "x", nil); err != n.Requests.errFull {
		t.Errorf("got %v, want %v", err, n.Requests.errFull)
	}
	if got := n.Requests.Refused.Load(); got != 1 {
		t.Errorf("got %d refused, want 1", got)
	}
}

// A mass reconnect from an unresponsive node must leave room for heartbeats. See maxNodeRequests.
func TestAsksSurviveAMassReconnect(t *testing.T) {
	const resumes, heartbeats = 3000, 1
	l := &Link{InOrder: true, connected: true}
	n := NewNodes(t.Context(), "hw", l, NewPublisher(l, 1, 1))
	for i := range resumes + heartbeats {
		if _, err := n.Requests.register(&call{method: "x", done: func([]byte, error) {}}, time.Now()); err != nil {
			t.Fatalf("request %d: %v", i+1, err)
		}
	}
}

// Requests that follow each other must not each wake the goroutine that expires them.
func TestRequestsWakeOnlyWithoutDeadline(t *testing.T) {
	wakes, now := 0, time.Unix(0, 0)
	r := NewRequests(nil, 10, time.Second, func() { wakes++ })
	add := func() uint64 {
		id, _ := r.register(&call{done: func([]byte, error) {}}, now)
		return id
	}
	first := add()
	due, _ := r.Expire(now)
	r.removeByID(first)
	now = now.Add(time.Millisecond)
	add()
	if next, more := r.Expire(due); wakes != 1 || !more || next != now.Add(time.Second) {
		t.Fatalf("got %d wakes and deadline %v (%v), want 1 wake and the second request's deadline", wakes, next, more)
	}
	r.Expire(now.Add(time.Second))
	add()
	if wakes != 2 || r.Timeouts.Load() != 1 {
		t.Errorf("got %d wakes and %d timeouts, want 2 and 1", wakes, r.Timeouts.Load())
	}
}
