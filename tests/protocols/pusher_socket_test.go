//go:build slow

package protocols

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// pusherSocket speaks the Pusher Channels protocol without a client library, so that tests can
// send what no library would. The secret of each app is its key followed by pusherSecretSuffix.
type pusherSocket struct {
	t       *testing.T
	conn    *wsclient.Socket
	key, id string
	events  chan string // messages, followed by "close CODE"
}

const pusherSecretSuffix = "-secret-of-the-tests"

// dialPusher opens a WebSocket at /app/ followed by the given key and query. The optional
// arguments are the name and the value of a header.
func dialPusher(t *testing.T, h *harness.Process, key string, header ...string) *pusherSocket {
	t.Helper()
	s := &pusherSocket{t: t, key: key, events: make(chan string, 4096)}
	cfg := wsclient.Config{Header: wsclient.Header(header...), MaxFrameBytes: 1 << 20}
	s.conn = harness.DialSocket(t, "ws://"+h.Edge+"/app/"+key, cfg)
	t.Cleanup(s.conn.Listen(func(message string) { s.events <- message }, s.recordEnd))
	return s
}

// connectPusher is like dialPusher, but also waits for the socket ID.
func connectPusher(t *testing.T, h *harness.Process, key string) *pusherSocket {
	t.Helper()
	s := dialPusher(t, h, key)
	_, rest, _ := strings.Cut(s.want("pusher:connection_established"), `socket_id\":\"`)
	s.id, _, _ = strings.Cut(rest, `\`)
	return s
}

func (s *pusherSocket) recordEnd(err error) {
	if code := wsclient.CloseCode(err); code != 0 {
		s.events <- fmt.Sprintf("close %d", code)
		return
	}
	s.events <- "close " + err.Error()
}

func (s *pusherSocket) write(text string) {
	s.t.Helper()
	if err := s.conn.Send("%s", text); err != nil {
		s.t.Fatal(err)
	}
}

func (s *pusherSocket) send(event, channel string, data any) {
	s.t.Helper()
	text, err := json.Marshal(map[string]any{"event": event, "channel": channel, "data": data})
	if err != nil {
		s.t.Fatal(err)
	}
	s.write(string(text))
}

// want returns the next event, which must contain all parts.
func (s *pusherSocket) want(parts ...string) (event string) {
	s.t.Helper()
	select {
	case event = <-s.events:
	case <-time.After(testkit.Patience):
	}
	for _, part := range parts {
		if !strings.Contains(event, part) {
			s.t.Fatalf("got %q, want an event with %q", event, parts)
		}
	}
	return event
}

// wantQuiet verifies that the connection is open and that no event is waiting.
func (s *pusherSocket) wantQuiet() {
	s.t.Helper()
	s.write(`{"event":"pusher:ping"}`)
	s.want("pusher:pong")
}

// pusherAuth returns the signature of the colon-separated parts.
func pusherAuth(key string, parts ...string) string {
	mac := hmac.New(sha256.New, []byte(key+pusherSecretSuffix))
	mac.Write([]byte(strings.TrimSuffix(strings.Join(parts, ":"), ":")))
	return fmt.Sprintf("%s:%x", key, mac.Sum(nil))
}

func (s *pusherSocket) subscribe(channel, auth, data string) {
	s.t.Helper()
	s.send("pusher:subscribe", "", map[string]string{"channel": channel, "auth": auth, "channel_data": data})
}

// join subscribes with a valid signature and returns the confirmation.
func (s *pusherSocket) join(channel, data string) string {
	s.t.Helper()
	s.subscribe(channel, pusherAuth(s.key, s.id, channel, data), data)
	return s.want("subscription_succeeded", channel)
}

// wantRefusal expects the events that report a failed subscription.
func (s *pusherSocket) wantRefusal(code string, status int) {
	s.t.Helper()
	s.want(`"pusher:error"`, `"code":`+code)
	s.want("pusher:subscription_error", fmt.Sprintf(`\"status\":%d`, status))
}

func (s *pusherSocket) signIn(auth, data string) {
	s.t.Helper()
	s.send("pusher:signin", "", map[string]string{"auth": auth, "user_data": data})
}
