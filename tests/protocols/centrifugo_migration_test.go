//go:build slow

package protocols

import (
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"hawser/edge/node/config"
)

// The cases in this file cover behavior that applications written for Centrifugo rely on.

func TestCentrifugoSuiteConfigurations(t *testing.T) {
	for file, presence := range map[string]bool{
		"testdata/centrifuge-go.yml": false,
		"testdata/centrifuge-js.yml": true,
	} {
		c, err := config.Load(config.Sources{Base: config.Dev(), File: file})
		if err == nil {
			err = config.CheckDev(c)
		}
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		rule, _ := c.RuleOf("test")
		if rule.Subscribe != config.Allow || rule.Presence != presence || c.Centrifugo.Tenant == "" {
			t.Errorf("%s: got the rule %+v and the tenant %q, want presence: %v and a tenant",
				file, rule, c.Centrifugo.Tenant, presence)
		}
	}
}

// testCFRefreshedChannels checks that a refreshed token cannot keep the channels of its predecessor.
func testCFRefreshedChannels(t *testing.T, n *cfNode) {
	token := func(channels ...string) string { return cfToken(jwt.MapClaims{"sub": "dan", "channels": channels}) }
	for _, channels := range [][]string{{"private:r1"}, {"private:r1", "private:r2", "private:r3"}, nil} {
		s := n.dial(t)
		s.skipsPresence = true
		s.send(`{"id":1,"connect":{"token":%q}}`, token("private:r1", "private:r2"))
		s.want(`{"id":1,"connect":{…"private:r1"…`)
		s.send(`{"id":2,"refresh":{"token":%q}}`, token("private:r2", "private:r1"))
		s.want(`{"id":2,"refresh":{…}}`)
		s.send(`{"id":3,"refresh":{"token":%q}}`, cfSign("wrong", jwt.MapClaims{"sub": "dan"}))
		s.want(`{"id":3,"error":{"code":101,"message":"…centrifugo.token_secret or auth.hmac_secret"}}`)
		s.send(`{"id":4,"refresh":{"token":%q}}`, token(channels...))
		s.want("close 3010 …")
	}
}

// testCFOffsetZero recovers channels from their beginning after another channel has overflowed.
func testCFOffsetZero(t *testing.T, n *cfNode) {
	n.publish(t, "short:busy", 1, 2, 3, 4, 5, 6)
	n.publish(t, "short:quiet", 1, 2, 3)
	s := n.open(t, "")
	const subscribe = `{"id":2,"subscribe":{"channel":%q,"recover":true,"flag":2}}`
	s.send(subscribe, "short:busy")
	s.want(`{"id":2,"error":{"code":112,…}}`)
	s.send(subscribe, "short:new")
	s.want(`{"id":2,"subscribe":{…"recovered":true…}}`)
	s.send(subscribe, "short:quiet")
	s.want(`{"id":2,"subscribe":{…"publications":[{"data":1,…{"data":2,…{"data":3,…"recovered":true…}}`)
	n.publish(t, "short:quiet", 4)
	s.want(`{"push":{"channel":"short:quiet","pub":{"data":4,…`)
}

func testCFProtobufByURL(t *testing.T, n *cfNode) {
	for _, query := range []string{"?format=protobuf", "?cf_protocol=protobuf"} {
		s := (&cfNode{url: n.url + query}).dial(t)
		if name := s.Subprotocol(); name != "" {
			t.Errorf("%s: got the subprotocol %q, which the client did not offer", query, name)
		}
		if err := s.SendBinary([]byte("\x04\x08\x01\x22\x00")); err != nil { // id 1, connect
			t.Fatal(err)
		}
		if got := s.next(); !strings.HasPrefix(got[1:], "\x08\x01\x2a") { // id 1, connect
			t.Errorf("%s: got %q, want a connect reply", query, got)
		}
	}
}

// testCFChat checks the counterparts of allow_publish_for_subscriber and force_push_join_leave.
func testCFChat(t *testing.T, n *cfNode) {
	join := func(s cfSocket, user string) {
		s.send(`{"id":2,"subscribe":{"channel":"chat:a","token":%q}}`,
			cfToken(jwt.MapClaims{"sub": user, "channel": "chat:a"}))
		s.want(`{"id":2,"subscribe":{}}`)
	}
	skipTo := func(s cfSocket, parts ...string) {
		t.Helper()
		for got, pings := s.next(), 0; !strings.Contains(got, parts[0]) ||
			!strings.Contains(got, parts[1]); got = s.next() {
			if got == "{}" {
				pings++
			}
			if pings > 10 || strings.Contains(got, `"error"`) || strings.HasPrefix(got, "close") {
				t.Fatalf("got %s, want a message with %q", got, parts)
			}
		}
	}
	eve, fay := n.open(t, cfToken(jwt.MapClaims{"sub": "eve"})), n.open(t, cfToken(jwt.MapClaims{"sub": "fay"}))
	join(eve, "eve")
	eve.send(`{"id":3,"presence":{"channel":"chat:a"}}`) // the node watches the channel once it has answered
	skipTo(eve, `"id":3`, `"presence"`)

	fay.send(`{"id":3,"subscribe":{"channel":"chat:a"}}`)
	fay.want(`{"id":3,"error":{"code":103,"message":"…send a subscription token…"}}`)
	fay.send(`{"id":4,"publish":{"channel":"chat:a","data":1}}`)
	fay.want(`{"id":4,"error":{"code":103,"message":"…only subscribers…"}}`)
	join(fay, "fay")
	skipTo(eve, `"join"`, `"user":"fay"`)
	fay.send(`{"id":5,"publish":{"channel":"chat:a","data":2}}`)
	skipTo(eve, `"pub"`, `"data":2`)
	fay.send(`{"id":6,"unsubscribe":{"channel":"chat:a"}}`)
	skipTo(fay, `"id":6`, `"unsubscribe"`)
	fay.send(`{"id":7,"publish":{"channel":"chat:a","data":3}}`)
	skipTo(eve, `"leave"`, `"user":"fay"`)
	for got := fay.next(); !strings.HasPrefix(got, `{"id":7,"error":{"code":103`); got = fay.next() {
		if strings.HasPrefix(got, `{"id":7`) {
			t.Fatalf("publishing after unsubscribing: got %s, want error 103", got)
		}
	}
}
