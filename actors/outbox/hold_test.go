package outbox

import (
	"bytes"
	"testing"
)

type textWriter struct{ bytes.Buffer }

func (w *textWriter) WriteBatch(bufs [][]byte) (int, error) { return w.Write(bytes.Join(bufs, nil)) }

func TestHold(t *testing.T) {
	text := func(s string) *Frame { return NewFrame([]byte(s)) }
	for name, c := range map[string]struct {
		end  func(*Outbox)
		want string
	}{
		"the released frame comes first": {func(o *Outbox) { o.Release(text("reply ")) }, "reply one two "},
		"release without a frame":        {func(o *Outbox) { o.Release(text("")) }, "one two "},
		"closing discards held frames":   {func(o *Outbox) { o.Seal(false, text("close")); o.Release(text("reply ")) }, "close"},
	} {
		t.Run(name, func(t *testing.T) {
			var o Outbox
			var w textWriter
			o.Hold()
			for _, s := range []string{"one ", "", "two "} {
				if _, err := o.Put(text(s), 100); err != nil {
					t.Fatal(err)
				}
			}
			o.Drain(&w)
			o.DrainUnlocked(&w)
			if w.Len() > 0 {
				t.Fatalf("wrote %q during the hold", w.String())
			}
			c.end(&o)
			if o.Drain(&w); w.String() != c.want || o.Queued() != 0 {
				t.Errorf("wrote %q and kept %d bytes, want %q", w.String(), o.Queued(), c.want)
			}
		})
	}
}

func TestReleasedFrameLeavesRoom(t *testing.T) {
	var o Outbox
	o.Hold()
	o.Release(NewFrame(make([]byte, 200)))
	if _, err := o.Put(NewFrame(make([]byte, 50)), 100); err != nil {
		t.Errorf("got %v for a small frame behind a large reply", err)
	}
}
