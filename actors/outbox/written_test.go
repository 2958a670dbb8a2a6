package outbox

import "testing"

func TestAfterWritten(t *testing.T) {
	for name, finish := range map[string]func(*Outbox){
		"written":   func(o *Outbox) { _, _ = o.Drain(new(narrowSocket(99))) },
		"discarded": func(o *Outbox) { o.Seal(true) },
		"abandoned": func(o *Outbox) { o.Abandon() },
	} {
		var o Outbox
		var calls [2]int
		if o.AfterWritten(func() { t.Error("an empty outbox called the function") }) {
			t.Error("AfterWritten waits although nothing is queued")
		}
		for i := range 3 {
			_, _ = o.Put(NewFrame(make([]byte, 100)), 1000)
			if i < len(calls) {
				o.AfterWritten(func() { calls[i]++ })
			}
		}
		_, _ = o.Drain(new(narrowSocket(101)))
		if want := [2]int{1, 0}; calls != want {
			t.Errorf("%s: got %v calls after the first frame, want %v", name, calls, want)
		}
		finish(&o)
		if want := [2]int{1, 1}; calls != want {
			t.Errorf("%s: got %v calls, want %v", name, calls, want)
		}
	}
}
