package message

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/edge/frame"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

func TestOffersDeflate(t *testing.T) {
	for _, test := range []struct {
		offers string // header lines
		want   bool
	}{
		{"", false},
		{"permessage-deflate", true},
		{"PerMessage-Deflate", true},
		{"permessage-deflate; client_max_window_bits", true},
		{"permessage-deflate; client_max_window_bits=8", true},
		{`permessage-deflate; client_max_window_bits="15"`, true},
		{"permessage-deflate ; server_no_context_takeover ;client_no_context_takeover", true},
		{"permessage-deflate; client_max_window_bits=7", false},
		{"permessage-deflate; client_max_window_bits=16", false},
		{"permessage-deflate; client_max_window_bits=09", false},
		{"permessage-deflate; client_max_window_bits=+9", false},
		{"permessage-deflate; client_max_window_bits=", false},
		{`permessage-deflate; client_max_window_bits="`, false},
		{"permessage-deflate; server_max_window_bits", false},
		{"permessage-deflate; server_max_window_bits=15", false},
		{"permessage-deflate; server_no_context_takeover=1", false},
		{"permessage-deflate; client_no_context_takeover; client_no_context_takeover", false},
		{"permessage-deflate; mux", false},
		{"permessage-deflate;", false},
		{"x-webkit-deflate-frame", false},
		{"not-permessage-deflate", false},
		{"permessage-deflate; server_max_window_bits=10, permessage-deflate", true},
		{"x-webkit-deflate-frame\npermessage-deflate", true},
	} {
		h := http.Header{"Sec-Websocket-Extensions": strings.Split(test.offers, "\n")}
		if got := OffersDeflate(h); got != test.want {
			t.Errorf("%q: got %v, want %v", test.offers, got, test.want)
		}
	}
}

// TestEncoder_Compresses verifies which messages the Encoder compresses.
func TestEncoder_Compresses(t *testing.T) {
	publication := func(n int) *clientv1.ServerMessage {
		return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{
			Publication: &clientv1.Publication{Channel: "news", Data: []byte(`"` + strings.Repeat("x", n) + `"`)}}}
	}
	noise := make([]byte, 4096)
	rng := rand.New(rand.NewPCG(1, 1))
	for i := range noise {
		noise[i] = byte(rng.Uint32())
	}
	random := &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Direct{Direct: &clientv1.Direct{Data: noise}}}
	secret := &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Connected{Connected: &clientv1.Connected{ResumeToken: strings.Repeat("x", 4096)}}}
	e := Encoder{CompressMinBytes: 512}
	for _, test := range []struct {
		name    string
		message *clientv1.ServerMessage
		deflate bool
		want    bool
	}{
		{"long", publication(600), true, true},
		{"not agreed on", publication(600), false, false},
		{"short", publication(300), true, false},
		{"does not compress", random, true, false},
		{"holds a resume token", secret, true, false},
	} {
		b := sent(t, e.Message(ports.Wire{Protocol: codec.Proto, Deflate: test.deflate}, test.message))
		if h, size := frame.Next(b); h.RSV1 != test.want || size != len(b) || h.Op != frame.Binary {
			t.Errorf("%s: got %+v of %d bytes, want RSV1 %v", test.name, h, size, test.want)
		}
	}
	zero := sent(t, Encoder{}.Message(ports.Wire{Deflate: true}, publication(60)))
	if h, _ := frame.Next(zero); !h.RSV1 {
		t.Error("without CompressMinBytes, 60 bytes that compress well were not")
	}
}

// BenchmarkDeflate measures the cost of compressing one message. That cost is paid once for
// all recipients.
func BenchmarkDeflate(b *testing.B) {
	for _, size := range []int{600, 2000, 16_000, 60_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			payload := []byte(text(rand.New(rand.NewPCG(1, 2)), size))
			b.ReportAllocs()
			n := 0
			for b.Loop() {
				n = len(CompressedFrame(frame.Text, payload))
			}
			b.ReportMetric(float64(n)/float64(size), "ratio")
		})
	}
}

// text returns n bytes of text that compress to about a third of their size.
func text(rng *rand.Rand, n int) string {
	var b strings.Builder
	for b.Len() < n {
		fmt.Fprintf(&b, "order %d of user %d: %d.%02d EUR; ", rng.IntN(1e6), rng.IntN(500), rng.IntN(1000), rng.IntN(100))
	}
	return b.String()[:n]
}

// sent returns the bytes that are written to the socket for f.
func sent(t *testing.T, f *outbox.Frame) []byte {
	t.Helper()
	var out outbox.Outbox
	var w collector
	if _, err := out.Put(f, 1<<20); err != nil {
		t.Fatal(err)
	}
	if _, err := out.Drain(&w); err != nil {
		t.Fatal(err)
	}
	return w
}

// collector is an outbox.Writer that stores everything written to it.
type collector []byte

// WriteBatch implements outbox.Writer.
func (c *collector) WriteBatch(bufs [][]byte) (n int, err error) {
	for _, b := range bufs {
		*c = append(*c, b...)
		n += len(b)
	}
	return n, nil
}
