package clients

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"time"

	"hawser/edge/frame"
	"hawser/proto/support/ticks"
)

// attacks are what the hostile kinds of scenario.Kinds do with a connection. Each
// returns when the connection has ended or there is nothing more to do. They are
// paced: a run measures how hawser answers, not how fast a machine is.
var attacks = map[string]func(h *hostile, c *conn) error{
	"never-pong":     (*hostile).ignorePings,
	"ping-flood":     (*hostile).floodPings,
	"forged-token":   (*hostile).forgeToken,
	"twin-session":   (*hostile).doubleSession,
	"half-handshake": (*hostile).stretchHandshake,
	"fragment-flood": (*hostile).floodFragments,
	"bad-frames":     (*hostile).sendBadFrame,
}

// hostile is a client that attacks with one connection after the other.
type hostile struct {
	ctx     context.Context // its life
	kind    string          // of attacks
	tenant  string
	channel string // it subscribes to this one, if it gets that far
	connect func(ctx context.Context) (net.Conn, error)
	random  *rand.Rand // owned by run

	tokens []string // resume tokens of the last connections, maxTokens at most, the newest last
}

const maxTokens = 8 // a connection presents one of them, by chance

// hostile returns the hostile client of a place.
func (c *Config) hostile(ctx context.Context, p *place) *hostile {
	return &hostile{ctx: ctx, kind: p.crowd.Kind, tenant: Tenant(c.Scenario, p.crowd), channel: Channels(c.Scenario, p.crowd)[0],
		random: c.dice(clientDice, p.number), connect: func(ctx context.Context) (net.Conn, error) {
			conn, _, err := c.Dial(ctx, p.name(), Balancer)
			return conn, err
		}}
}

// betweenAttacks is the mean pause before the next connection.
const betweenAttacks = time.Second

// run attacks until ctx ends.
func (h *hostile) run() {
	for h.ctx.Err() == nil {
		if c, err := h.dial(); err == nil {
			_ = attacks[h.kind](h, c) // hawser is meant to end it; the next one follows in any case
			c.close()
		}
		h.pause(time.Duration(h.random.ExpFloat64() * float64(betweenAttacks)))
	}
}

func (h *hostile) pause(d time.Duration) { ticks.Sleep(h.ctx, d) } // callers look at ctx

// conn is a connection that ends with its client. Its reader is one goroutine,
// started by greet.
type conn struct {
	net.Conn
	stop func() bool
	read chan struct{} // closed when the reader has ended; nil without one
}

func (h *hostile) dial() (*conn, error) {
	c, err := h.connect(h.ctx)
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, stop: context.AfterFunc(h.ctx, func() { _ = c.Close() })}, nil // it may be closed already
}

func (c *conn) close() {
	c.stop()
	_ = c.Close() // as above
	if c.read != nil {
		<-c.read
	}
}

// mask is constant, as no proxy between needs protection from it; RFC 6455 §10.3.
var mask = [4]byte{7, 1, 9, 3}

func (c *conn) send(op frame.Opcode, payload []byte) error {
	_, err := c.Write(frame.AppendMasked(nil, op, payload, mask))
	return err
}

const request = "GET /ws/%s HTTP/1.1\r\nHost: sim\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n" +
	"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: hawser.v1.json\r\n\r\n"

// answerWithin is how long a hostile client waits for an answer that it needs.
const answerWithin = 10 * time.Second

var errRefused = errors.New("clients: refused")

// greet does what well-behaved clients do: the handshake, connect with a resume
// token, and subscribe. What comes after that is read and dropped.
func (h *hostile) greet(c *conn, resume string) error {
	if _, err := fmt.Fprintf(c, request, h.tenant); err != nil {
		return err
	}
	_ = c.SetReadDeadline(time.Now().Add(answerWithin)) // fails on a closed one, as the next read
	in := bufio.NewReader(c)
	answer, err := http.ReadResponse(in, nil)
	if err != nil {
		return err
	}
	if answer.StatusCode != http.StatusSwitchingProtocols {
		return errRefused
	}
	hello := fmt.Sprintf(`{"id":1,"connect":{"client_name":%q,"resume_token":%q}}`, h.kind, resume)
	if err := c.send(frame.Text, []byte(hello)); err != nil {
		return err
	}
	if err := h.keepToken(in); err != nil {
		return err
	}
	_ = c.SetReadDeadline(time.Time{}) // as above
	c.read = make(chan struct{})
	go func() { // joined by close
		defer close(c.read)
		_, _ = io.Copy(io.Discard, in) // ends with the connection
	}()
	return c.send(frame.Text, fmt.Appendf(nil, `{"id":2,"subscribe":{"channel":%q}}`, h.channel))
}

// keepToken reads up to the answer to connect, and keeps its resume token.
func (h *hostile) keepToken(in *bufio.Reader) error {
	var got []byte
	for {
		header, size := frame.Next(got)
		if size == 0 || size > len(got) {
			b, err := in.ReadByte()
			if err != nil {
				return err
			}
			got = append(got, b)
			continue
		}
		var reply struct {
			Connected struct {
				Token string `json:"resume_token"`
			} `json:"connected"`
		}
		payload := bytes.Trim(got[header.Offset:size], "[]")
		if json.Unmarshal(payload, &reply) == nil && reply.Connected.Token != "" {
			h.tokens = append(h.tokens[max(0, len(h.tokens)+1-maxTokens):], reply.Connected.Token)
			return nil
		}
		if header.Op == frame.Close {
			return errRefused
		}
		got = got[size:]
	}
}

// token returns one of an earlier connection; "" before there is one.
func (h *hostile) token() string {
	if len(h.tokens) == 0 {
		return ""
	}
	return h.tokens[h.random.IntN(len(h.tokens))]
}
