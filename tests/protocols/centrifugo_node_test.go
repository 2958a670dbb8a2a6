//go:build slow

package protocols

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const (
	cfSecret     = "the secret of the Centrifugo tokens"
	cfAuthSecret = "the secret of hawser's own tokens, which differs"
)

const cfConfig = `
edge: {ping_interval: 5s, pong_timeout: 4s, max_message_bytes: 32KiB, max_frame_bytes: 32KiB}
auth: {allow_anonymous: true, leeway: 0s, hmac_secret: "` + cfAuthSecret + `"}
centrifugo: {tenant: demo, token_secret: "` + cfSecret + `", force_push_join_leave: ["chat:*"]}
channels:
  - {pattern: "room:*", subscribe: allow, publish: allow, publish_to: channel, class: history, presence: true, sender: true}
  - {pattern: "private:*", subscribe: token, class: history, presence: true}
  - {pattern: "lost:*", subscribe: allow, class: history, history_messages: 7}
  - {pattern: "short:*", subscribe: allow, class: history, history_messages: 4}
  - {pattern: "chat:*", subscribe: token, publish: subscriber, publish_to: channel, presence: true}
  - {pattern: "fire:*", subscribe: allow, publish: allow, publish_to: channel}
  - {pattern: "state:*", subscribe: allow, class: state}
`

// cfNode is a node that speaks the Centrifugo protocol.
type cfNode struct {
	*harness.Process
	url, api string
	nats     *nats.Conn
}

// TestCentrifugo runs all cases against one node.
func TestCentrifugo(t *testing.T) {
	t.Parallel()
	api := harness.FreeAddresses(t, 1)[0]
	h := harness.Start(t, harness.Setup{
		Command: "dev",
		Config:  cfConfig,
		Args:    []string{"--applications.listen=" + api, "--node.log_format=json", "--nodes=1"},
	})
	n := &cfNode{h, "ws://" + h.Edge + "/connection/websocket", "http://" + api, harness.ConnectApp(t, h.NATS)}
	for _, channel := range []string{"room:ready", "private:ready", "lost:ready", "short:ready"} {
		testkit.Eventually(t, "the history of "+channel+" is available", func() bool {
			return n.try(t, "history", map[string]any{"channel": channel}) == nil
		})
	}
	n.serve(t, "echo.say", func(m *nats.Msg) *nats.Msg { return &nats.Msg{Data: m.Data} })
	n.serve(t, "centrifugo.fail", func(*nats.Msg) *nats.Msg {
		return &nats.Msg{
			Header: nats.Header{"Nats-Service-Error-Code": {"1234"}, "Nats-Service-Error": {"out of stock"}},
		}
	})
	for name, run := range map[string]func(*testing.T, *cfNode){
		"go":  testCentrifugeGo,
		"js":  testCentrifugeJS,
		"raw": testCentrifugoWire,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, n)
		})
	}
}

// serve answers an RPC method.
func (n *cfNode) serve(t *testing.T, method string, answer func(*nats.Msg) *nats.Msg) {
	t.Helper()
	_, err := n.nats.Subscribe("hw.rpc.demo."+method, func(m *nats.Msg) {
		_ = m.RespondMsg(answer(m)) // a failure shows up as the caller's error
	})
	if err == nil {
		err = n.nats.FlushTimeout(testkit.Patience)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// call calls a method of hawser's own HTTP API.
func (n *cfNode) call(t *testing.T, method string, request map[string]any) {
	t.Helper()
	if err := n.try(t, method, request); err != nil {
		t.Fatal(err)
	}
}

func (n *cfNode) try(t *testing.T, method string, request map[string]any) error {
	if method != "batch" { // its commands name the tenant
		request["tenant"] = "demo"
	}
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(testkit.Context(t), "POST", n.api+"/v1/"+method, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer dev")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: got %s: %s", method, response.Status, text)
	}
	return nil
}

func (n *cfNode) publish(t *testing.T, channel string, values ...any) {
	t.Helper()
	for _, data := range values {
		n.call(t, "publish", map[string]any{"channel": channel, "data": data})
	}
}

// cfToken returns a token that is signed with centrifugo.token_secret.
func cfToken(claims jwt.MapClaims) string { return cfSign(cfSecret, claims) }

func cfSign(secret string, claims jwt.MapClaims) string {
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
	if err != nil {
		panic(err) // HMAC accepts every key
	}
	return token
}

// cfIn returns the value of an "exp" claim.
func cfIn(d time.Duration) int64 { return time.Now().Add(d).Unix() }
