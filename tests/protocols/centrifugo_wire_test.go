//go:build slow

package protocols

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/gorilla/websocket"

	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// cfSocket is a WebSocket to the Centrifugo endpoint, without a client library.
type cfSocket struct {
	*wsclient.Socket
	t             *testing.T
	skipsPresence bool // want ignores joins and leaves, which can arrive between any two replies
}

func (n *cfNode) dial(t *testing.T, subprotocols ...string) cfSocket {
	t.Helper()
	conn := harness.DialSocket(t, n.url, wsclient.Config{Subprotocols: subprotocols})
	var pongs sync.WaitGroup
	pongs.Go(func() { // keeps the connection alive while the test is not reading from it
		for ticks := time.Tick(time.Second); t.Context().Err() == nil; {
			select {
			case <-ticks:
				// Fails once the connection is closed.
				_ = conn.WriteControl(websocket.PongMessage, nil, time.Now().Add(time.Second))
			case <-t.Context().Done():
			}
		}
	})
	t.Cleanup(func() {
		conn.Close()
		pongs.Wait()
	})
	return cfSocket{Socket: conn, t: t}
}

func (n *cfNode) open(t *testing.T, token string) cfSocket {
	t.Helper()
	s := n.dial(t)
	s.send(`{"id":1,"connect":{"token":%q}}`, token)
	s.want(`{"id":1,"connect":{"client":"…"…"ping":5,"pong":true}}`)
	return s
}

func (s cfSocket) send(format string, args ...any) {
	s.t.Helper()
	if err := s.Send(format, args...); err != nil {
		s.t.Fatal(err)
	}
}

// next returns the next message, or "close CODE REASON".
func (s cfSocket) next() string {
	s.t.Helper()
	message, err := s.Next()
	if wsclient.CloseCode(err) != 0 {
		return wsclient.Describe(err)
	} else if err != nil {
		s.t.Fatal(err)
	}
	return message
}

// want requires the next messages other than pings to match the patterns, in which "…" stands for
// any text. It returns the last message.
func (s cfSocket) want(patterns ...string) (last string) {
	s.t.Helper()
	for _, pattern := range patterns {
		got, err := s.Expect(pattern, func(message string) bool {
			isSkippedPush := s.skipsPresence && presencePush.MatchString(message)
			return message == "{}" || isSkippedPush
		})
		if err != nil {
			s.t.Fatal(err)
		}
		last = got
	}
	return last
}

var presencePush = regexp.MustCompile(`^\{"push":\{"channel":"[^"]*","(join|leave)":`)

func testCentrifugoWire(t *testing.T, n *cfNode) {
	for name, run := range map[string]func(*testing.T, *cfNode){
		"malformed":           testCFMalformed,
		"connection tokens":   testCFConnectionTokens,
		"subscription tokens": testCFSubscriptionTokens,
		"expiry":              testCFExpiry,
		"payloads":            testCFPayloads,
		"declined":            testCFDeclined,
		"lost history":        testCFLostHistory,
		"refreshed channels":  testCFRefreshedChannels,
		"offset 0":            testCFOffsetZero,
		"protobuf by URL":     testCFProtobufByURL,
		"chat":                testCFChat,
		"last message":        testCFLastMessage,
		"long history":        testCFLongHistory,
		"long recovery":       testCFLongRecovery,
		"long presence":       testCFLongPresence,
		"too many channels":   testCFTooManyChannels,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, n)
		})
	}
}

func testCFMalformed(t *testing.T, n *cfNode) {
	for _, first := range []string{
		"", "hello", "null", `[{"id":1,"connect":{}}]`, `{}`, `{"connect":{}}`,
		`{"id":1,"subscribe":{"channel":"fire:a"}}`, `{"id":"1","connect":{}}`,
	} {
		s := n.dial(t)
		s.send("%s", first)
		s.want("close 3501 bad request: …")
	}
	for _, later := range []string{
		`{"id":2,"connect":{}}`,
		`{"id":2}`,
		`{"subscribe":{"channel":"fire:a"}}`,
		`{"id":2,"publish":{"channel":"fire:a","data":boom}}`,
		strings.Repeat("{}\n", 1025),
	} {
		s := n.open(t, "")
		s.send("%s", later)
		s.want("close 3501 bad request: …")
	}
	for _, message := range []string{"", "\x05\x08\x01", "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "\x02\x0f\x00"} {
		s := n.dial(t, "centrifuge-protobuf")
		if err := s.SendBinary([]byte(message)); err != nil {
			t.Fatal(err)
		}
		s.want("close 3501 bad request: …")
	}
	s := n.open(t, "")
	s.send(`{"id":2,"publish":{"channel":"fire:a","data":"%s"}}`, strings.Repeat("x", 32<<10))
	s.want("close 1009 …")
}

// testCFLastMessage publishes to a user and removes that user in one batch. The node waits only briefly for
// the publication, so a stall of the machine may cost a few attempts.
func testCFLastMessage(t *testing.T, n *cfNode) {
	const attempts, tolerated = 10, 3
	for _, namespace := range []string{"fire", "room"} {
		for _, method := range []string{"unsubscribe", "disconnect", "block"} {
			missed := 0
			for i := range attempts {
				user := fmt.Sprintf("last-%s-%s-%d", namespace, method, i)
				channel := namespace + ":" + user
				s := n.open(t, cfSign(cfSecret, jwt.MapClaims{"sub": user}))
				s.send(`{"id":2,"subscribe":{"channel":%q}}`, channel)
				s.want(`{"id":2,"subscribe":…`)
				removal := map[string]map[string]any{
					"unsubscribe": {"channels": []string{channel}},
					"disconnect":  {},
					"block":       {"for_ms": 1000},
				}[method]
				removal["tenant"], removal["user"] = "demo", user
				publication := map[string]any{"tenant": "demo", "channel": channel, "data": "bye"}
				n.call(t, "batch", map[string]any{
					"commands": []map[string]any{{"publish": publication}, {method: removal}},
				})
				got := s.next()
				for got == "{}" {
					got = s.next()
				}
				if !strings.Contains(got, `"data":"bye"`) {
					missed++
				}
			}
			if missed > tolerated {
				t.Errorf("%s, then %s: %d of %d publications were missed", namespace, method, missed, attempts)
			}
		}
	}
}

func testCFConnectionTokens(t *testing.T, n *cfNode) {
	unsigned, err := jwt.NewWithClaims(jwt.SigningMethodNone, jwt.MapClaims{"sub": "ann"}).
		SignedString(jwt.UnsafeAllowNoneSignatureType)
	if err != nil {
		t.Fatal(err)
	}
	for _, token := range []string{
		"nonsense",
		unsigned,
		cfSign("wrong", jwt.MapClaims{"sub": "ann"}),
		cfToken(jwt.MapClaims{"sub": "ann", "channel": "private:a"}),
		cfToken(jwt.MapClaims{"sub": "ann", "aud": "hawser:other"}),
		cfToken(jwt.MapClaims{"sub": "ann", "nbf": cfIn(time.Hour)}),
		cfSign(cfAuthSecret, jwt.MapClaims{"sub": "ann"}),
		cfSign(cfAuthSecret, jwt.MapClaims{"sub": "ann", "aud": "other", "exp": cfIn(time.Hour)}),
		cfSign(cfAuthSecret, jwt.MapClaims{
			"sub":     "ann",
			"aud":     "demo",
			"exp":     cfIn(time.Hour),
			"channel": "private:a",
		}),
	} {
		s := n.dial(t)
		s.send(`{"id":1,"connect":{"token":%q}}`, token)
		s.want("close 3500 invalid token: …")
	}
	s := n.dial(t)
	s.send(`{"id":1,"connect":{"token":%q}}`, cfToken(jwt.MapClaims{"sub": "ann", "exp": cfIn(-time.Hour)}))
	s.want(`{"id":1,"error":{"code":109,"message":"token expired …"}}`, "close 3005 …")

	s = n.open(t, cfSign(cfAuthSecret, jwt.MapClaims{"sub": "ann", "aud": "demo", "exp": cfIn(time.Hour)}))
	s.send(`{"id":2,"refresh":{"token":%q}}`, cfToken(jwt.MapClaims{"sub": "bob"}))
	s.want(`{"id":2,"error":{"code":103,…}}`)
	s.send(`{"id":3,"refresh":{"token":%q}}`, cfToken(jwt.MapClaims{"sub": "ann", "exp": cfIn(-time.Hour)}))
	s.want(`{"id":3,"error":{"code":109,…"temporary":true}}`)
	s.send(`{"id":4,"refresh":{"token":%q}}`, cfToken(jwt.MapClaims{"sub": "ann", "exp": cfIn(1000 * time.Second)}))
	s.want(`{"id":4,"refresh":{"expires":true,"ttl":9…}}`)
}

func testCFSubscriptionTokens(t *testing.T, n *cfNode) {
	connection := cfToken(jwt.MapClaims{"sub": "ann"})
	s := n.open(t, connection)
	for token, code := range map[string]int{
		connection: 103,
		cfSign("wrong", jwt.MapClaims{"sub": "ann", "channel": "private:a"}):                    103,
		cfToken(jwt.MapClaims{"sub": "bob", "channel": "private:a"}):                            103,
		cfToken(jwt.MapClaims{"channel": "private:a"}):                                          103,
		cfToken(jwt.MapClaims{"sub": "ann", "channel": "private:b"}):                            103,
		cfToken(jwt.MapClaims{"sub": "ann", "channel": "private:a", "exp": cfIn(-time.Minute)}): 109,
	} {
		s.send(`{"id":2,"subscribe":{"channel":"private:a","token":%q}}`, token)
		s.want(fmt.Sprintf(`{"id":2,"error":{"code":%d,…}}`, code))
	}
	s.send(`{"id":3,"subscribe":{"channel":"private:a","token":%q}}`,
		cfToken(jwt.MapClaims{"sub": "ann", "channel": "private:a", "exp": cfIn(time.Hour)}))
	s.want(`{"id":3,"subscribe":{"expires":true,"ttl":35…}}`)
	s.send(`{"id":4,"sub_refresh":{"channel":"private:a","token":%q}}`+"\n"+
		`{"id":5,"sub_refresh":{"channel":"private:a","token":%q}}`,
		cfToken(jwt.MapClaims{"sub": "bob", "channel": "private:a"}),
		cfToken(jwt.MapClaims{"sub": "ann", "channel": "private:a"}))
	s.want(`{"id":4,"error":{"code":103,…}}`, `{"id":5,"sub_refresh":{}}`)
	s.send(`{"id":6,"subscribe":{"channel":"private:own","token":%q}}`,
		cfSign(cfAuthSecret, jwt.MapClaims{
			"sub": "ann",
			"aud": "demo",
			"exp": cfIn(time.Hour),
			"hw":  map[string]any{"channel": "private:own"},
		}))
	s.want(`{"id":6,"subscribe":{"expires":true,…}}`)
}

// testCFExpiry checks what happens to a client that does not refresh its tokens.
func testCFExpiry(t *testing.T, n *cfNode) {
	s := n.open(t, cfToken(jwt.MapClaims{"sub": "cyd"}))
	if got := s.next(); got != "{}" {
		t.Fatalf("got %s, want a ping", got)
	}
	s.send(`{}`+"\n"+`{"id":2,"subscribe":{"channel":"private:expiry","token":%q}}`,
		cfToken(jwt.MapClaims{"sub": "cyd", "channel": "private:expiry", "exp": cfIn(4 * time.Second)}))
	s.want(`{"id":2,"subscribe":{"expires":true,…}}`,
		`{"push":{"channel":"private:expiry","unsubscribe":{"code":2501,"reason":"subscription expired"}}}`)
	s.send(`{"id":3,"presence":{"channel":"private:expiry"}}`)
	s.want(`{"id":3,"error":{"code":103,…}}`)
	n.call(t, "refresh", map[string]any{"user": "cyd", "expires_ms": 1000})
	s.want(`{"push":{"refresh":{"expires":true,"ttl":1}}}`, "close 3005 connection expired")
}

// testCFPayloads checks that every publication reaches a JSON client as one line of valid JSON.
func testCFPayloads(t *testing.T, n *cfNode) {
	s := n.open(t, "")
	s.send(`{"id":2,"subscribe":{"channel":"fire:payloads"}}`)
	s.want(`{"id":2,"subscribe":{}}`)
	for data, want := range map[string]string{
		"{\n \"a\": 1\n}": `{ "a": 1}`,
		"boom\n":          `"boom\n"`,
		`1},"x":{`:        `"1},\"x\":{"`,
		"\xff\x00":        `"/wA="`,
		"\"\xff\"":        `"Iv8i"`,
	} {
		n.call(t, "publish", map[string]any{"channel": "fire:payloads", "data_base64": []byte(data)})
		s.want(`{"push":{"channel":"fire:payloads","pub":{"data":` + want + `}}}`)
	}
}

func testCFDeclined(t *testing.T, n *cfNode) {
	s := n.open(t, "")
	for command, want := range map[string]string{
		`"subscribe":{"channel":"room:map","type":1}`:                                       `"error":{"code":108,…}`,
		`"publish":{"channel":"room:map","type":1,"key":"k","data":1}`:                      `"error":{"code":108,…}`,
		`"sub_refresh":{"channel":"room:map","type":1}`:                                     `"error":{"code":108,…}`,
		`"subscribe":{"channel":"room:tf","tf":{"key":"k","cmp":"ct","val":"v"}}`:           `"error":{"code":108,…}`,
		`"subscribe":{"channel":"room:112","recover":true,"epoch":"x","offset":1,"flag":2}`: `"error":{"code":112,…}`,
		`"subscribe":{"channel":"fire:delta","delta":"fossil","flag":1}`:                    `"subscribe":{}`,
		`"subscribe":{"channel":"fire:recover","recover":true,"epoch":"x"}`:                 `"subscribe":{"was_recovering":true}`,
		`"unsubscribe":{"channel":"room:never"}`:                                            `"unsubscribe":{}`,
		`"presence_stats":{"channel":"room:empty"}`:                                         `"presence_stats":{"num_clients":0,"num_users":0}`,
		`"presence":{"channel":"room:empty"}`:                                               `"presence":{"presence":{}}`,
	} {
		s.send(`{"id":2,%s}`, command)
		s.want(`{"id":2,` + want + `}`)
	}
	for _, want := range []string{`"subscribe":{…}`, `"error":{"code":105,…}`} {
		s.send(`{"id":3,"subscribe":{"channel":"room:112"}}` + "\n")
		s.want(`{"id":3,` + want + `}`)
	}
}

// testCFLostHistory deletes a stream, so that its subscribers lose their positions.
func testCFLostHistory(t *testing.T, n *cfNode) {
	own, byServer := n.open(t, ""), n.dial(t)
	own.send(`{"id":2,"subscribe":{"channel":"lost:a"}}`)
	own.want(`{"id":2,"subscribe":{"recoverable":true,…}}`)
	byServer.send(`{"id":1,"connect":{"token":%q}}`,
		cfToken(jwt.MapClaims{"subs": map[string]any{"lost:a": struct{}{}}}))
	byServer.want(`{"id":1,"connect":{…"subs":{"lost:a":{"recoverable":true,…`)
	n.publish(t, "lost:a", 1)
	own.want(`{"push":{"channel":"lost:a","pub":{"data":1,"offset":1}}}`)
	byServer.want(`{"push":{"channel":"lost:a","pub":{"data":1,"offset":1}}}`)

	js, err := n.nats.JetStream()
	if err != nil {
		t.Fatal(err)
	}
	for info := range js.Streams() {
		if info.Config.MaxMsgsPerSubject == 7 {
			if err := js.DeleteStream(info.Config.Name); err != nil {
				t.Fatal(err)
			}
		}
	}
	testkit.Eventually(t, "the node has recreated the stream", func() bool {
		return n.try(t, "publish", map[string]any{"channel": "lost:other", "data": 0}) == nil
	})
	const ended = `{"push":{"channel":"lost:a","unsubscribe":{"code":2500,"reason":"insufficient state"}}}`
	byServer.want(ended, `{"push":{"channel":"lost:a","subscribe":{"recoverable":true,"epoch":"…`)
	own.want(ended)
	own.send(`{"id":3,"subscribe":{"channel":"lost:a","recover":true}}`)
	// The offset may follow lost:other.
	own.want(`{"id":3,"subscribe":{"recoverable":true,"epoch":"…"…,"positioned":true,"was_recovering":true}}`)
	n.publish(t, "lost:a", 2)
	own.want(`{"push":{"channel":"lost:a","pub":{"data":2,…`)
	byServer.want(`{"push":{"channel":"lost:a","pub":{"data":2,…`)
}
