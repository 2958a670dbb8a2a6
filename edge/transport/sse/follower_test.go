package sse

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"hawser/edge/frame"
	"hawser/proto/cause"
)

// story is a test fixture that holds a follower, its HTTP response and the frames that it
// sent to the engine.
type story struct {
	*follower
	response *httptest.ResponseRecorder
	out      *output
	sent     []string
	delays   []time.Duration
}

func newStory(lastID string, channels ...string) *story {
	s := &story{follower: newFollower(channels, nil, lastID), response: httptest.NewRecorder()}
	s.out = newOutput(s.response, httptest.NewRequest(http.MethodGet, "/ws/demo", nil))
	return s
}

func (s *story) sendAfter(delay time.Duration, op frame.Opcode, payload []byte) {
	if op == frame.Close {
		payload = []byte("close")
	}
	s.sent, s.delays = append(s.sent, string(payload)), append(s.delays, delay)
}

func (s *story) receive(frames ...string) {
	for _, f := range frames {
		s.handleText([]byte(f), s.out, s)
	}
}

const (
	connected   = `{"connected":{"session":"s"}}`
	subscribedA = `{"id":1,"subscribed":{"channel":"a"}}`
)

func TestFollowerChoosesStatus(t *testing.T) {
	for _, tt := range []struct {
		name   string
		frames []string
		close  cause.Code
		want   int // 0 if the status is not determined yet
	}{
		{"no response yet", []string{connected, subscribedA}, 0, 0},
		{"subscribed", []string{connected, subscribedA, `{"id":2,"subscribed":{"channel":"b"}}`}, 0, 200},
		{"one of two refused", []string{connected, subscribedA, `{"id":2,"error":{"code":403}}`}, 0, 200},
		{"all unknown", []string{connected, `{"id":1,"error":{"code":404}}`, `{"id":2,"error":{"code":403}}`}, 0, 404},
		{"the application's own code",
			[]string{connected, `{"id":1,"error":{"code":1001}}`, `{"id":2,"error":{"code":1001}}`}, 0, 403},
		{"refused and unavailable",
			[]string{connected, `{"id":1,"error":{"code":403}}`, `{"id":2,"error":{"code":500}}`}, 0, 200},
		{
			"login by rpc required",
			[]string{
				connected,
				`{"id":1,"error":{"code":401,"temporary":true}}`,
				`{"id":2,"error":{"code":401,"temporary":true}}`,
			},
			0,
			401,
		},
		{"bad token", []string{`{"error":{"code":401}}`}, cause.BadToken, 401},
		{"refused login", []string{`{"error":{"code":403}}`}, cause.BadToken, 403},
		{"failed login", []string{`{"error":{"code":500}}`}, cause.BadToken, 200},
		{"unavailable login", []string{`{"error":{"code":503,"temporary":true}}`}, cause.Overload, 200},
		{"blocked user", nil, cause.Forbidden, 403},
		{"slow login", nil, cause.ConnectTimeout, 200},
		{"drain after one refusal", []string{connected, `{"id":1,"error":{"code":403}}`}, cause.Shutdown, 200},
		{
			"too much to hold",
			[]string{
				connected,
				subscribedA,
				`{"publication":{"channel":"a","data":"` + strings.Repeat("x", maxHeldBytes) + `"}}`,
			},
			0,
			200,
		},
	} {
		s := newStory("", "a", "b")
		s.receive(tt.frames...)
		if tt.close != 0 {
			s.handleClose(tt.close, []byte("{}"), s.out)
		}
		got, body := s.response.Code, s.response.Body.String()
		if s.out.isHolding() && body == "" {
			got = 0
		}
		lacksRetry := got == 200 && tt.close != 0 && !strings.Contains(body, "retry: ")
		if got != tt.want || (got == 200) != strings.Contains(body, "data: ") || lacksRetry {
			t.Errorf("%s: got %d and %.200q, want %d", tt.name, got, body, tt.want)
		}
	}
}

func TestFollowerRetriesSubscription(t *testing.T) {
	s := newStory("a=k.41", "a")
	s.receive(connected)
	for range 8 {
		s.receive(`{"id":1,"error":{"code":503,"temporary":true}}`)
	}
	want := `{"id":1,"subscribe":{"channel":"a","since":{"incarnation":"k","seq":41}}}`
	if len(s.sent) != 8 || s.sent[7] != want {
		t.Fatalf("got %q, want %s eight times", s.sent, want)
	}
	if s.delays[0] >= 2*retryBackoff.First || s.delays[7] < retryBackoff.Max/2 || s.delays[7] >= 2*retryBackoff.Max {
		t.Errorf("got delays %v, want them to grow from %v to %v", s.delays, retryBackoff.First, retryBackoff.Max)
	}
	s.receive(`{"id":1,"error":{"code":403}}`)
	if got := s.sent[len(s.sent)-1]; got != "close" {
		t.Errorf("after a permanent error: got %s, want close", got)
	}
}

func TestFollowerReportsGaps(t *testing.T) {
	const lost = `"subscribed":{"channel":"a","recoverable":true,"position":{"incarnation":"k","seq":9}}}`
	for _, tt := range []struct {
		name, lastID, frame string
		want                bool
	}{
		{"new client", "", `{"id":1,` + lost, false},
		{
			"recovered",
			"a=k.4",
			`{"id":1,"subscribed":{"channel":"a","recoverable":true,"position":{"incarnation":"k","seq":4},"recovered":true}}`,
			false,
		},
		{"beyond retention", "a=k.4", `{"id":1,` + lost, true},
		{"damaged id", "%zz", `{"id":1,` + lost, true},
		{"no history", "a=", subscribedA, true},
		{"subscribed by a retry", "", `{"id":1,"error":{"code":503,"temporary":true}}` + "\n" + subscribedA, true},
		{"lost on the way", "", `{` + lost, true},
		{"given channel", "", `{"subscribed":{"channel":"a","grant":"g"}}`, false},
		{"given again", "a=", `{"subscribed":{"channel":"a","grant":"g"}}`, true},
	} {
		s := newStory(tt.lastID, "a")
		s.receive(connected)
		s.receive(strings.Split(tt.frame, "\n")...)
		s.out.start()
		gap := regexp.MustCompile(`event: gap\n(id: a=(k\.4)?\n)?data: {"channel":"a"}\n\n`)
		if body := s.response.Body.String(); gap.MatchString(body) != tt.want {
			t.Errorf("%s: got %q, want a gap with the old id: %v", tt.name, body, tt.want)
		}
	}
}

func TestFollowerTracksPositions(t *testing.T) {
	s := newStory("chat=k3x9.41&news=a.7&other=a.1&bad=x&long="+strings.Repeat("x", 65)+".1", "chat", "news", "bad",
		"long", "room", "chat")
	s.receive(`[{"id":5,"subscribed":{"channel":"room","recoverable":true,"position":{"incarnation":"b","seq":5}}},{"publication":{"channel":"chat","seq":42,"data":1}}]`,
		`{"publication":{"channel":"bad","data":1}}`)
	if got, want := s.eventID(), "chat=k3x9.42&news=a.7&bad=&long=&room=b.5"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
