package message

import (
	"bytes"
	"testing"

	"hawser/edge/frame"
	"hawser/proto/codec"
)

// FuzzPeek verifies that a Peek retains all of its input and reaches the same result
// regardless of how the input is split. A Peek must never wait for more bytes than it may
// buffer.
func FuzzPeek(f *testing.F) {
	f.Add(frame.AppendMasked(nil, frame.Text, []byte(`{"id":1,"connect":{"resume_token":"x"}}`), [4]byte{1, 2, 3, 4}), 1, true)
	f.Add(frame.AppendMasked(nil, frame.Binary, []byte("\x01\x02\x0a\x00"), [4]byte{1, 2, 3, 4}), 3, false)
	f.Add(frame.AppendCompressed(nil, frame.Text, []byte("x")), 2, true)
	f.Add([]byte{0x81, 0xff, 0, 0, 0, 0, 0, 1, 0, 0, 1, 2, 3, 4}, 5, true)
	limits := frame.Limits{AllowCompressed: true}
	assemblers := NewAssemblers(true)
	f.Cleanup(assemblers.Close)
	f.Fuzz(func(t *testing.T, b []byte, cut int, text bool) {
		protocol := codec.Proto
		if text {
			protocol = codec.JSON
		}
		whole := NewPeek(limits)
		token, g := whole.Feed(b, protocol, assemblers)
		if !bytes.Equal(whole.Seen, b) {
			t.Fatalf("kept %d of %d bytes", len(whole.Seen), len(b))
		}
		if g == FirstPartial && len(b) >= MaxPeekBytes {
			t.Fatalf("wants more than %d bytes", len(b))
		}
		pieces := NewPeek(limits)
		var pieceToken string
		last, taken := FirstPartial, 0
		for taken < len(b) && last == FirstPartial {
			n := min(1+max(cut, -cut-1)%16, len(b)-taken)
			pieceToken, last = pieces.Feed(b[taken:taken+n], protocol, assemblers)
			taken += n
		}
		// When the input arrives in one piece, the Peek also sees invalid bytes that follow
		// a valid connect message.
		if last != g && !(last == FirstConnect && g == FirstOther) || g == FirstConnect && token != pieceToken {
			t.Fatalf("whole: %d %q; in pieces: %d %q", g, token, last, pieceToken)
		}
	})
}
