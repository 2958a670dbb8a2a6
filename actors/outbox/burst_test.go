package outbox

import (
	"sync/atomic"
	"testing"
)

func TestBurstLeavesRoomForOtherFrames(t *testing.T) {
	var o Outbox
	b, reply := Bounds{Bytes: 100, Meter: new(atomic.Int64)}, NewFrame(make([]byte, 500))
	if first, err := o.PutBurst([]*Frame{reply, reply}, b); !first || err != nil {
		t.Fatalf("got %v and %v, want true and no error", first, err)
	}
	for i, want := range []error{nil, ErrOverflow} {
		if _, err := o.TryPut(NewFrame(make([]byte, 80)), b); err != want {
			t.Errorf("ordinary frame %d: got %v, want %v", i, err, want)
		}
	}
	o.Drain(new(narrowSocket(80)))
	if o.Undroppable() != 1000 || b.Meter.Load() != 1000 {
		t.Errorf("got %d undroppable and %d stuck bytes, want 1000 of each", o.Undroppable(), b.Meter.Load())
	}
	o.Seal(false)
	if _, err := o.PutBurst([]*Frame{reply}, b); err != ErrSealed || o.Undroppable() != 0 {
		t.Errorf("after Seal: got %v and %d undroppable bytes, want ErrSealed and 0", err, o.Undroppable())
	}
}

func TestBurstsStayBoundedAmongDroppableFrames(t *testing.T) {
	var o Outbox
	b, publication := Bounds{Bytes: 100}, &Frame{bytes: make([]byte, 20), Slow: SlowDropOldest}
	for range 20 {
		o.PutBurst([]*Frame{NewFrame(make([]byte, 500))}, b)
		for o.Undroppable() > b.Bytes {
			o.Drain(new(narrowSocket(7)))
			o.PutDropping(publication, b)
		}
		if got, limit := o.Queued(), 500+2*b.Bytes; got > limit {
			t.Fatalf("%d bytes are queued, want at most %d", got, limit)
		}
	}
}
