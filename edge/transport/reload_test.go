package transport

import (
	"bytes"
	"compress/flate"
	"strings"
	"testing"

	"hawser/edge/frame"
	"hawser/proto/cause"
	"hawser/proto/codec"
)

func (r *rig) reload(t *testing.T, change func(*Config)) {
	t.Helper()
	c := r.server.engine.sharedCore().config
	change(&c)
	if err := r.server.Reload(c); err != nil {
		t.Fatal(err)
	}
}

func TestReloadHeaderLimit(t *testing.T) {
	eachWay(t, func(t *testing.T, way string) {
		r := newRig(t, way, rigOptions{
			edge:   func(c *Config) { c.MaxHeaderBytes = 1024 },
			reload: func(c *Config) { c.MaxHeaderBytes = 16 << 10 }, // a higher limit needs a new HTTP/2 or HTTP/3 connection
		})
		for _, tt := range []struct{ limit, want int }{{16 << 10, 200}, {9 << 10, 431}} {
			r.reload(t, func(c *Config) { c.MaxHeaderBytes = tt.limit })
			if response, _ := r.ask("GET /ws/health HTTP/1.1\nHost: x\nCookie: a=" + strings.Repeat("x", 10<<10) + "\n\n"); response.StatusCode != tt.want {
				t.Errorf("limit %d: got %s, want %d", tt.limit, response.Status, tt.want)
			}
		}
	})
}

// TestReloadMessageLimit uses compressed messages, because all connections share the decompressors.
func TestReloadMessageLimit(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{edge: compressing})
		send := func(c *testClient, size int) {
			var packed bytes.Buffer
			w, _ := flate.NewWriter(&packed, flate.BestCompression)
			w.Write([]byte(`{"id":9,` + strings.Repeat(" ", size) + `"connect":{}}`))
			w.Flush()
			b := frame.AppendMasked(nil, frame.Text, packed.Bytes()[:packed.Len()-4], [4]byte{})
			b[0] |= 0x40 // RSV1
			c.write(b)
		}
		dial := func(limit int) *testClient {
			r.reload(t, func(c *Config) { c.MaxMessageBytes = limit })
			c := r.compressed(t, codec.JSON)
			send(c, limit/2)
			c.next()
			return c
		}
		before, raised, lowered := dial(1024), dial(8192), dial(1024)
		if send(raised, 4096); raised.next().GetId() != 9 {
			t.Error("an open connection has lost its limit")
		}
		for _, c := range []*testClient{before, lowered} {
			send(c, 4096)
			if got := c.closeCode(); got != cause.TooBig {
				t.Errorf("got %v, want %v", got, cause.TooBig)
			}
		}
	})
}
