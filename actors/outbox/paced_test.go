package outbox

import (
	"sync/atomic"
	"testing"
)

// narrowSocket accepts the given number of bytes.
type narrowSocket int

func (s *narrowSocket) WriteBatch(bufs [][]byte) (n int, err error) {
	for _, b := range bufs {
		n += len(b)
	}
	n = min(n, int(*s))
	*s -= narrowSocket(n)
	return n, nil
}

func TestPacedFramesHaveTheirOwnAllowance(t *testing.T) {
	var (
		o     Outbox
		meter atomic.Int64
		wakes int
	)
	b := Bounds{Bytes: 100, Meter: &meter}
	paced := &Frame{bytes: make([]byte, 500), Paced: true}
	write := func(bytes int) {
		socket := narrowSocket(bytes)
		if _, err := o.Drain(&socket); err != nil {
			t.Fatal(err)
		}
	}
	if o.AfterPaced(func() { wakes++ }) {
		t.Error("AfterPaced waits although nothing is queued")
	}
	for i, want := range []error{nil, nil, ErrOverflow} {
		if _, err := o.PutPaced(paced, b, 600); err != want {
			t.Errorf("paced frame %d: got %v, want %v", i, err, want)
		}
	}
	write(250)
	for i, want := range []error{nil, ErrOverflow} {
		if _, err := o.TryPut(NewFrame(make([]byte, 80)), b); err != want {
			t.Errorf("ordinary frame %d: got %v, want %v", i, err, want)
		}
	}
	o.AfterPaced(func() { wakes++ })
	if write(749); wakes != 0 || meter.Load() != 80 {
		t.Errorf("before the last paced byte: %d wakes and %d stuck bytes, want 0 and 80", wakes, meter.Load())
	}
	if write(1); wakes != 1 || o.Paced() != 0 {
		t.Errorf("after the last paced byte: %d wakes and %d paced bytes, want 1 and 0", wakes, o.Paced())
	}
	if write(80); wakes != 1 || meter.Load() != 0 {
		t.Errorf("at the end: %d wakes and %d stuck bytes, want 1 and 0", wakes, meter.Load())
	}
}
