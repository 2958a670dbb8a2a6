//go:build slow

package transport

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"hawser/edge/frame"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// TestPeek verifies that the first message determines where a connection is served,
// regardless of how the message arrives. No bytes may be lost in the process.
func TestPeek(t *testing.T) {
	ping := masked(frame.Text, `{"id":2,"ping":{}}`)
	fragmented := append([]byte(nil), masked(frame.Text, resuming[:5])...)
	fragmented[0] &^= 0x80
	fragmented = append(fragmented, masked(0, resuming[5:])...)
	eachPeek(t, rigOptions{}, func(t *testing.T, p *pair) {
		for _, test := range []struct {
			name   string
			pieces [][]byte
			node   string
			how    Decision
		}{
			{"with more behind it", [][]byte{append(masked(frame.Text, resuming), ping...)}, "home", DecideRelay},
			{"byte by byte", append(split(masked(frame.Text, resuming)), ping), "home", DecideRelay},
			{"in one frame with another",
				[][]byte{masked(frame.Text, "["+resuming+`,{"id":2,"ping":{}}]`)}, "home", DecideRelay},
			{"of a new session", [][]byte{masked(frame.Text, `{"id":1,"connect":{}}`), ping}, "entry", DecideHere},
			{"fragmented", [][]byte{fragmented, ping}, "entry", DecideUnusual},
			{"behind a pong", [][]byte{append(masked(frame.Pong, "x"), masked(frame.Text, resuming)...), ping},
				"entry", DecideUnusual},
			{"long", [][]byte{masked(frame.Text, strings.Repeat(" ", message.MaxPeekBytes)+resuming), ping},
				"entry", DecideUnusual},
		} {
			t.Run(test.name, func(t *testing.T) {
				before := p.entry.counts.placedAs(test.how)
				c := p.entry.dial(t)
				for _, b := range test.pieces {
					c.write(b)
				}
				if got := c.next().GetConnected().GetNode(); got != test.node {
					t.Errorf("connected to %q, want %s", got, test.node)
				}
				if m := c.next(); m.GetPong() == nil || m.Id != 2 {
					t.Errorf("got %v, want the pong", m)
				}
				if n := p.entry.counts.placedAs(test.how) - before; n != 1 {
					t.Errorf("counted %d more as %s, want 1", n, test.how)
				}
			})
		}
	})
}

func split(b []byte) (pieces [][]byte) {
	for i := range b {
		pieces = append(pieces, b[i:i+1])
	}
	return pieces
}

// TestPeek_BadInput verifies that an invalid first message is handled by a local session,
// which closes the connection with the correct code.
func TestPeek_BadInput(t *testing.T) {
	eachPeek(t, rigOptions{edge: quickClose}, func(t *testing.T, p *pair) {
		for _, test := range []struct {
			name string
			send []byte
			want cause.Code
		}{
			{"not json", masked(frame.Text, "hello"), cause.BadRequest},
			{"not connect", masked(frame.Text, `{"id":1,"subscribe":{"channel":"news"}}`), cause.BadRequest},
			{"binary on json", masked(frame.Binary, "x"), cause.WrongDataType},
			{"unmasked", frame.Append(nil, frame.Text, []byte(resuming)), cause.ProtocolError},
			{"no UTF-8", masked(frame.Text, "\xff"), cause.BadUTF8},
			{"too big", masked(frame.Text, strings.Repeat("x", 70<<10))[:14], cause.TooBig},
		} {
			t.Run(test.name, func(t *testing.T) {
				c := p.entry.dial(t)
				c.write(test.send)
				if got := c.closeCode(); got != test.want {
					t.Errorf("got %d, want %d", got, test.want)
				}
			})
		}
	})
}

// TestPeek_Compressed verifies that a compressed connect message is inspected, subject to
// the message size limit.
func TestPeek_Compressed(t *testing.T) {
	eachPeek(t, rigOptions{edge: func(c *Config) { c.Compression = true; quickClose(c) }}, func(t *testing.T, p *pair) {
		dial := func(text string) *testClient {
			conn, agreed, err := p.entry.offer("/ws/demo", codec.JSON, "permessage-deflate")
			if err != nil || agreed == "" {
				t.Fatalf("agreed on %q, %v", agreed, err)
			}
			t.Cleanup(func() { conn.Close() })
			b := message.CompressedFrame(frame.Text, []byte(text))
			head, _ := frame.Next(b)
			c := &testClient{t: t, conn: conn, br: bufio.NewReaderSize(conn, 64<<10), deflate: true}
			sent := masked(frame.Text, string(b[head.Offset:]))
			sent[0] |= 0x40
			c.write(sent)
			return c
		}
		padded := resuming + strings.Repeat(" ", 1000)
		if got := dial(padded).next().GetConnected().GetNode(); got != "home" {
			t.Errorf("connected to %q, want home", got)
		}
		if got := dial(strings.Repeat(" ", 1<<20)).closeCode(); got != cause.TooBig {
			t.Errorf("a bomb got %d, want %d", got, cause.TooBig)
		}
	})
}

func TestPlacement_Redirect(t *testing.T) {
	eachPeek(t, rigOptions{edge: func(c *Config) { c.Placement = PlaceRedirect; quickClose(c) }},
		func(t *testing.T, p *pair) {
			for _, protocol := range []codec.Protocol{codec.JSON, codec.Proto} {
				conn, err := p.entry.raw("/ws/demo", protocol)
				if err != nil {
					t.Fatal(err)
				}
				c := &testClient{t: t, conn: conn, br: bufio.NewReaderSize(conn, 64<<10), protocol: protocol}
				c.command(&clientv1.ClientMessage{
					Id:   1,
					Body: &clientv1.ClientMessage_Connect{Connect: &clientv1.Connect{ResumeToken: "x"}},
				})
				d := c.next().GetDisconnect()
				if d.GetCode() != uint32(cause.Moved) || d.GetUrl() != "ws://home.example.org" || !d.GetReconnect() {
					t.Errorf("got %v, want 4307 with the URL", d)
				}
				if got := c.closeCode(); got != cause.Moved {
					t.Errorf("closed with %d, want %d", got, cause.Moved)
				}
				conn.Close()
			}
			resp := p.entry.get("GET /ws/demo?session=s1&x=1 HTTP/1.1\n" + upgradeHead +
				"Sec-WebSocket-Protocol: hawser.v1.json\n\n")
			got := resp.Header.Get("Location")
			if resp.StatusCode != 307 || got != "ws://home.example.org/ws/demo?session=s1&x=1" {
				t.Errorf("got %s to %q, want 307", resp.Status, got)
			}
			if n := p.entry.counts.refusedAs(admission.RefuseMoved); n != 1 {
				t.Errorf("counted %d refusals as moved, want 1", n)
			}
			resp = p.entry.get("GET /ws/demo?session=here1 HTTP/1.1\n" + upgradeHead +
				"Sec-WebSocket-Protocol: hawser.v1.json\n\n")
			if resp.StatusCode != 101 {
				t.Errorf("a session that is here: got %s, want 101", resp.Status)
			}
			p.entry.until("all are gone", func() bool { return p.entry.sockets() == 0 })
		})
}

func TestPlaceRequest(t *testing.T) {
	eachPeek(t, rigOptions{edge: func(c *Config) { c.Limits.Origins = []string{"https://app.example.org"} }},
		func(t *testing.T, p *pair) {
			post := func(body string) string {
				return fmt.Sprintf("POST /v1/place HTTP/1.1\nHost: x\nContent-Length: %d\n\n%s", len(body), body)
			}
			for _, test := range []struct {
				name, request string
				status        int
				node          string
			}{
				{"by id", "GET /v1/place?tenant=demo&session=s1 HTTP/1.1\nHost: x\n\n", 200, "home"},
				{"by id, here", "GET /v1/place?tenant=demo&session=here HTTP/1.1\nHost: x\n\n", 200, "entry"},
				{"a new one", "GET /v1/place?tenant=demo HTTP/1.1\nHost: x\n\n", 200, "entry"},
				{"by token", post(`{"tenant":"demo","resume_token":"x"}`), 200, "home"},
				{"without a token", post(`{"tenant":"demo"}`), 200, "entry"},
				{"page",
					"GET /v1/place?tenant=demo HTTP/1.1\nHost: x\nOrigin: https://app.example.org\n\n", 200, "entry"},
				{"foreign page",
					"GET /v1/place?tenant=demo HTTP/1.1\nHost: x\nOrigin: https://evil.example\n\n", 403, ""},
				{"preflight", "OPTIONS /v1/place HTTP/1.1\nHost: x\nOrigin: https://app.example.org\n\n", 204, ""},
				{"bad tenant", "GET /v1/place?tenant=a.b HTTP/1.1\nHost: x\n\n", 404, ""},
				{
					"long session",
					"GET /v1/place?tenant=demo&session=" + strings.Repeat("x", 129) + " HTTP/1.1\nHost: x\n\n",
					400,
					"",
				},
				{"no json", post("hello"), 400, ""},
				{"huge body", post(`{"tenant":"` + strings.Repeat("x", 17<<10) + `"}`), 400, ""},
				{"delete", "DELETE /v1/place HTTP/1.1\nHost: x\n\n", 405, ""},
				{"elsewhere", "GET /v2/place HTTP/1.1\nHost: x\n\n", 404, ""},
			} {
				t.Run(test.name, func(t *testing.T) {
					resp := p.entry.get(test.request)
					if resp.StatusCode != test.status {
						body, _ := io.ReadAll(resp.Body)
						t.Fatalf("got %s %s, want %d", resp.Status, body, test.status)
					}
					if strings.Contains(test.request, "app.example") &&
						resp.Header.Get("Access-Control-Allow-Origin") != "https://app.example.org" {
						t.Errorf("got %v: want the origin allowed", resp.Header)
					}
					if test.node == "" {
						return
					}
					var got placeResponse
					if err := json.NewDecoder(resp.Body).Decode(&got); err != nil || got.Node != test.node ||
						got.URL != "ws://"+test.node+".example.org" || got.Version != 7 {
						t.Errorf("got %+v, %v: want %s", got, err, test.node)
					}
				})
			}
		})
}
