package transport

import (
	"bytes"
	"compress/flate"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"testing"

	"hawser/actors"
	"hawser/edge/frame"
	"hawser/edge/transport/message"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/tests/testkit"
	"hawser/tests/wsconform"
)

// offer is the compression offer that browsers send.
const offer = "permessage-deflate; client_max_window_bits"

// compressing enables permessage-deflate.
func compressing(c *Config) { c.Compression = true }

func TestDeflate_Negotiation(t *testing.T) {
	for _, test := range []struct {
		name, offer string
		on          bool
		want        string
	}{
		{"off", offer, false, ""},
		{"browser", offer, true, message.DeflateExtension},
		{"window", "permessage-deflate; server_max_window_bits=9", true, ""},
		{"second choice", "permessage-deflate; server_max_window_bits=9, permessage-deflate", true,
			message.DeflateExtension},
		{"none", "", true, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			eachEngine(t, func(t *testing.T, engine string) {
				r := newRig(t, engine, rigOptions{edge: func(c *Config) { c.Compression = test.on }})
				for _, p := range codec.All {
					conn, agreed, err := r.offer("/ws/demo", p, test.offer)
					if err != nil {
						t.Fatal(err)
					}
					conn.Close()
					if agreed != test.want {
						t.Errorf("%v: the server agreed to %q, want %q", p, agreed, test.want)
					}
				}
			})
		})
	}
}

// TestDeflate_Conformance runs the Autobahn compression cases against both engines.
func TestDeflate_Conformance(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{echo: true, edge: compressing})
		suite := wsconform.Suite{
			Offer: func(extensions string) (net.Conn, string, error) {
				return r.offer("/ws/echo", codec.JSON, extensions)
			},
		}
		played := 0
		var cases []wsconform.Case
		for _, c := range wsconform.Cases() {
			isCompressionCase := strings.HasPrefix(c.ID, "12.") || strings.HasPrefix(c.ID, "13.")
			if c.Skip != "" || !isCompressionCase {
				continue
			}
			played++
			if !testkit.Sampled() || played%5 == 0 {
				cases = append(cases, c)
			}
		}
		for _, result := range suite.PlayAll(cases) {
			if result.Behaviour != wsconform.OK {
				t.Errorf("%s: %s: %s: %s", result.Case.ID, result.Case.What, result.Behaviour, result.Reason)
			}
		}
		if played != 144 {
			t.Errorf("found %d cases, want 144", played)
		}
	})
}

// TestDeflate_Hostile verifies that each kind of invalid compressed input closes the
// connection with the correct code and does not affect other connections.
func TestDeflate_Hostile(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{edge: compressing})
		neighbour := r.compressed(t, codec.JSON)
		for _, stream := range wsconform.HostileDeflate(wsconform.Limits{}) {
			t.Run(stream.Name, func(t *testing.T) {
				dial := func() (net.Conn, error) {
					conn, _, err := r.offer("/ws/demo", codec.JSON, offer)
					return conn, err
				}
				if err := stream.Check(dial, patience); err != nil {
					t.Error(err)
				}
			})
		}
		neighbour.send(`{"id":9,"ping":{}}`)
		if m := neighbour.next(); m.GetPong() == nil {
			t.Errorf("the neighbour got %v, want pong", m)
		}
		r.until("only the neighbour is left", func() bool { return r.system.Conns() == 1 })
	})
}

// TestDeflate_NotAgreed verifies that the RSV1 bit is a protocol error on a connection that
// did not negotiate compression, even if other connections did.
func TestDeflate_NotAgreed(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{edge: compressing})
		other := r.compressed(t, codec.JSON)
		c := r.dial(t)
		c.write(packed(`{"id":1,"connect":{}}`))
		if got := c.closeCode(); got != cause.ProtocolError {
			t.Errorf("got %d, want %d", got, cause.ProtocolError)
		}
		other.write(packed(`{"id":9,"ping":{}}`))
		if m := other.next(); m.GetPong() == nil {
			t.Errorf("got %v, want pong", m)
		}
	})
}

// TestDeflate_RoundTrips verifies that messages of many sizes come back unchanged. The
// messages are sent uncompressed, compressed in one frame, and compressed in fragments.
func TestDeflate_RoundTrips(t *testing.T) {
	const seed = 7692
	eachSocket(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{edge: compressing, actors: func(c *actors.Config) { c.RateBytes = 0 }})
		c := r.compressed(t, codec.JSON)
		rng := rand.New(rand.NewPCG(seed, 1))
		for size := 0; size < 60_000; size += 1 + size/3 {
			want := fmt.Sprintf(`"%s"`, text(rng, size))
			message := packed(fmt.Sprintf(`{"id":5,"rpc":{"method":"test.echo","data":%s}}`, want))
			switch rng.IntN(3) {
			case 0:
				message = fragmented(rng, message)
			case 1:
				message = frame.AppendMasked(nil, frame.Text,
					fmt.Appendf(nil, `{"id":5,"rpc":{"method":"test.echo","data":%s}}`, want), [4]byte{1, 2, 3, 4})
			}
			c.write(message)
			m := c.next()
			if got := string(m.GetRpc().GetData()); got != want {
				t.Fatalf("seed %d: %d bytes came back as %d: %.200v", seed, len(want), len(got), m)
			}
		}
		if c.inflated == 0 {
			t.Error("no answer was compressed")
		}
	})
}

// TestDeflate_MixedSubscribers verifies that all subscribers receive the same publications
// in the same order, regardless of their protocol and compression setting.
func TestDeflate_MixedSubscribers(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{
			edge:   compressing,
			actors: func(c *actors.Config) { c.OutboxBytes = 16 << 20 },
		})
		var clients []*testClient
		for _, p := range codec.All {
			for range 2 {
				clients = append(clients, r.compressed(t, p), r.plain(t, p))
			}
		}
		for _, c := range clients {
			c.command(&clientv1.ClientMessage{
				Id:   2,
				Body: &clientv1.ClientMessage_Subscribe{Subscribe: &clientv1.Subscribe{Channel: "news"}},
			})
			if m := c.next(); m.GetSubscribed() == nil {
				t.Fatalf("got %v, want subscribed", m)
			}
		}
		const publications = 200
		for n := range publications {
			r.system.Deliver("demo", "news", uint64(n+1), fmt.Appendf(nil, `"%d %s"`, n, strings.Repeat("y", n*10)))
		}
		for _, c := range clients {
			for n := range publications {
				want := fmt.Sprintf(`"%d %s"`, n, strings.Repeat("y", n*10))
				if got := string(c.next().GetPublication().GetData()); got != want {
					t.Fatalf("publication %d: got %.40q, want %.40q", n, got, want)
				}
			}
			if c.deflate != (c.inflated > 0) {
				t.Errorf("compression agreed on: %v; %d frames were compressed", c.deflate, c.inflated)
			}
		}
	})
}

// text returns n bytes of text that compress to about a third of their size.
func text(rng *rand.Rand, n int) string {
	var b strings.Builder
	for b.Len() < n {
		fmt.Fprintf(&b, "order %d of user %d: %d.%02d EUR; ",
			rng.IntN(1e6), rng.IntN(500), rng.IntN(1000), rng.IntN(100))
	}
	return b.String()[:n]
}

// packed returns a masked text frame that is compressed with an independent deflate
// implementation.
func packed(message string) []byte {
	var b bytes.Buffer
	w, _ := flate.NewWriter(&b, flate.BestSpeed)
	io.WriteString(w, message)
	w.Flush()
	f := frame.AppendMasked(nil, frame.Text,
		bytes.TrimSuffix(b.Bytes(), []byte("\x00\x00\xff\xff")), [4]byte{4, 3, 2, 1})
	f[0] |= 0x40
	return f
}

// fragmented splits a masked frame into fragments of random sizes.
func fragmented(rng *rand.Rand, whole []byte) []byte {
	h, _ := frame.Next(whole)
	payload := bytes.Clone(whole[h.Offset:])
	frame.Mask(payload, h.Key)
	var out []byte
	for first := byte(0x41); ; first = 0 {
		n := rng.IntN(len(payload)/3 + 2)
		at := len(out)
		if n >= len(payload) {
			out = frame.AppendMasked(out, frame.Text, payload, h.Key)
			out[at] = first | 0x80
			return out
		}
		out = frame.AppendMasked(out, frame.Text, payload[:n], h.Key)
		out[at] = first
		payload = payload[n:]
	}
}
