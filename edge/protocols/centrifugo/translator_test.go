package centrifugo

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/centrifugal/protocol"
	"github.com/golang-jwt/jwt/v5"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/edge/auth"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

const testSecret = "secret"

func newEndpoint(t testing.TB) *Endpoint {
	config := auth.DefaultConfig()
	config.Centrifugo.Secret = testSecret
	v, err := auth.New(config, auth.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return NewEndpoint("demo", "", v)
}

// story drives a translator with the JSON encodings of both protocols. Each step lists its
// expected results: messages for the client start with "<", and commands for the session with ">".
// After each step, the translator is replaced with a restored copy if it can be handed over.
type story struct {
	*testing.T
	translator *translator
	now        time.Time
}

func newStory(t *testing.T) *story {
	return &story{t, newEndpoint(t).json.NewTranslator("demo").(*translator), time.Now()}
}

func openStory(t *testing.T) *story {
	s := newStory(t)
	s.client(`{"id":1,"connect":{}}`, `> {"id":1,"connect":{}}`)
	s.server(`{"id":1,"connected":{"session":"s","ping_ms":25000}}`,
		`< {"id":1,"connect":{"client":"s","ping":25,"pong":true}}`)
	return s
}

func (s *story) step(call func(*ports.Translation), want ...string) {
	s.Helper()
	out := &ports.Translation{Now: s.now, MaxCalls: 2, MaxChannels: 2}
	call(out)
	var got []string
	for flag, set := range map[string]bool{
		"hold":                        out.Hold,
		"release":                     out.Release,
		"close " + out.Close.String(): out.Close != 0,
	} {
		if set {
			got = append(got, flag)
		}
	}
	for _, m := range out.Messages {
		got = append(got, "< "+string(m))
	}
	for _, m := range out.Commands {
		got = append(got, "> "+string(codec.AppendClient(nil, codec.JSON, m)))
	}
	if !slices.Equal(got, want) {
		s.Fatalf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if state, ok := s.translator.AppendState(nil); ok {
		restored, err := s.translator.dialect.RestoreTranslator("demo", state)
		if err != nil {
			s.Fatal(err)
		}
		s.translator = restored.(*translator)
	}
}

func (s *story) client(message string, want ...string) {
	s.Helper()
	s.step(func(out *ports.Translation) {
		payload := []byte(message)
		s.translator.FromClient(payload, out)
		clear(payload) // the transport reuses its buffer
	}, want...)
}

func (s *story) server(message string, want ...string) {
	s.Helper()
	all, err := codec.DecodeServer(codec.JSON, []byte(message))
	if err != nil {
		s.Fatal(err)
	}
	s.step(func(out *ports.Translation) { s.translator.ToClient(ports.Reply{Message: all[0]}, out) }, want...)
}

func (s *story) wantIdle() {
	s.Helper()
	if s.translator.work != nil || s.translator.subs != nil {
		s.Errorf("the translator still holds %+v and %+v", s.translator.work, s.translator.subs)
	}
}

func TestIdleTranslatorIsSmall(t *testing.T) {
	s := openStory(t)
	s.client(`{"id":7,"subscribe":{"channel":"a"}}`, `> {"id":2,"subscribe":{"channel":"a"}}`)
	s.server(`{"id":2,"subscribed":{"channel":"a"}}`, `< {"id":7,"subscribe":{}}`)
	s.wantIdle()
	if unsafe.Sizeof(translator{}) > 32 {
		t.Errorf("a translator takes %d bytes, want at most 32", unsafe.Sizeof(translator{}))
	}
}

func TestConnectReplyComesFirst(t *testing.T) {
	s := newStory(t)
	s.client(`{"id":1,"connect":{}}`+"\n"+`{"id":2,"refresh":{}}`, `> {"id":1,"connect":{}}`, `> {"ping":{}}`)
	s.server(`{"id":1,"connected":{"session":"s"}}`,
		`< {"id":1,"connect":{"client":"s","pong":true}}`,
		`< {"id":2,"error":{"code":107,"message":"the refresh command has no token"}}`)
	s.wantIdle()
}

func TestCommandsForOneChannelWait(t *testing.T) {
	s := openStory(t)
	s.client(`{"id":7,"subscribe":{"channel":"a"}}
{"id":8,"unsubscribe":{"channel":"a"}}
{"id":9,"subscribe":{"channel":"a","join_leave":true}}
{"id":10,"unsubscribe":{"channel":"a"}}`, `> {"id":2,"subscribe":{"channel":"a"}}`, `> {"ping":{}}`,
		`> {"ping":{}}`, `> {"ping":{}}`)
	s.server(`{"pong":{}}`)
	s.server(`{"id":2,"subscribed":{"channel":"a"}}`,
		`< {"id":7,"subscribe":{}}`, `> {"id":3,"unsubscribe":{"channel":"a"}}`,
		`> {"id":4,"subscribe":{"channel":"a","presence":true}}`)
	s.server(`{"id":3,"unsubscribed":{"channel":"a"}}`, `< {"id":8,"unsubscribe":{}}`)
	s.server(`{"id":4,"error":{"code":503,"message":"later","temporary":true}}`,
		`< {"id":9,"error":{"code":100,"message":"later","temporary":true}}`,
		`> {"id":5,"unsubscribe":{"channel":"a"}}`)
	s.server(`{"id":5,"error":{"code":404,"message":"not subscribed"}}`, `< {"id":10,"unsubscribe":{}}`)
	s.wantIdle()
}

func TestCallsAreLimited(t *testing.T) {
	for command, limit := range map[string]int{
		`{"id":2,"subscribe":{"channel":"a"}}`: 1 + maxWaiting,
		`{"id":2,"presence":{"channel":"a"}}`:  maxCalls,
	} {
		s, out := openStory(t), new(ports.Translation)
		for range limit {
			s.translator.FromClient([]byte(command), out)
		}
		if len(out.Messages) > 0 {
			t.Fatalf("%s: got %s below the limit", command, out.Messages[0])
		}
		s.translator.FromClient([]byte(command), out)
		if len(out.Messages) != 1 || !bytes.Contains(out.Messages[0], []byte(`"code":111`)) {
			t.Errorf("%s: got %s, want error 111", command, out.Messages)
		}
	}
}

func TestBurstWaitsInOrder(t *testing.T) {
	s := openStory(t)
	s.client(`{"id":5,"rpc":{"method":"a.b"}}`, `> {"id":2,"rpc":{"method":"a.b"}}`)
	s.client(`{"send":{}}`, `> {"id":3,"rpc":{"method":"centrifugo.send"}}`)
	s.client(`{"id":6,"rpc":{"method":"a.c"}}`)
	s.client(`{"id":7,"unsubscribe":{"channel":"a"}}`)
	s.client(`{"id":8,"rpc":{"method":"a.d"}}`)
	s.server(`{"id":3,"rpc":{}}`, `> {"id":4,"rpc":{"method":"a.c"}}`, `> {"id":5,"unsubscribe":{"channel":"a"}}`)
	s.server(`{"id":2,"rpc":{}}`, `< {"id":5,"rpc":{}}`, `> {"id":6,"rpc":{"method":"a.d"}}`)
}

func TestBacklogIsLimitedInBytes(t *testing.T) {
	const size = 60 << 10
	s, out := openStory(t), &ports.Translation{MaxCalls: 1}
	command := []byte(`{"id":2,"rpc":{"data":"` + strings.Repeat("x", size) + `"}}`)
	for range 1 + maxBacklogBytes/size + 1 {
		s.translator.FromClient(command, out)
	}
	if len(out.Commands) != 1 || len(out.Messages) != 1 || !bytes.Contains(out.Messages[0], []byte(`"code":111`)) {
		t.Errorf("got %d commands and the replies %s, want one command and one error 111",
			len(out.Commands), out.Messages)
	}
}

// TestGapSurvivesAnAdvancedPosition covers a client that has accepted a publication from after the
// gap before it subscribes again.
func TestGapSurvivesAnAdvancedPosition(t *testing.T) {
	s := openStory(t)
	s.step(func(out *ports.Translation) {
		s.translator.Lost("a", &clientv1.Position{Incarnation: "e", Seq: 8}, out)
	},
		`< {"push":{"channel":"a","unsubscribe":{"code":2500,"reason":"insufficient state"}}}`,
		`> {"id":2,"unsubscribe":{"channel":"a"}}`)
	s.server(`{"id":2,"unsubscribed":{"channel":"a"}}`)
	s.client(`{"id":7,"subscribe":{"channel":"a","recover":true,"epoch":"e","offset":9}}`,
		`> {"id":3,"subscribe":{"channel":"a"}}`)
	s.server(`{"id":3,"subscribed":{"channel":"a","recoverable":true,"position":{"incarnation":"e","seq":9}}}`,
		`< {"id":7,"subscribe":{"recoverable":true,"epoch":"e","offset":9,"positioned":true,"was_recovering":true}}`)
	s.wantIdle()
}

// TestGapDuringResubscription verifies that a client is not told that it is subscribed if the
// reaction to an earlier gap is about to end that subscription.
func TestGapDuringResubscription(t *testing.T) {
	s := openStory(t)
	s.client(`{"id":7,"unsubscribe":{"channel":"a"}}`+"\n"+`{"id":8,"subscribe":{"channel":"a"}}`,
		`> {"id":2,"unsubscribe":{"channel":"a"}}`, `> {"id":3,"subscribe":{"channel":"a"}}`)
	s.step(func(out *ports.Translation) { s.translator.Lost("a", &clientv1.Position{}, out) },
		`< {"push":{"channel":"a","unsubscribe":{"code":2500,"reason":"insufficient state"}}}`,
		`> {"id":4,"unsubscribe":{"channel":"a"}}`)
	s.server(`{"id":2,"unsubscribed":{"channel":"a"}}`, `< {"id":7,"unsubscribe":{}}`)
	s.server(`{"id":3,"subscribed":{"channel":"a"}}`,
		`< {"id":8,"error":{"code":100,"message":"the subscription was interrupted by a gap; try again","temporary":true}}`)
	s.server(`{"id":4,"unsubscribed":{"channel":"a"}}`)
	s.client(`{"id":9,"subscribe":{"channel":"a"}}`, `> {"id":5,"subscribe":{"channel":"a"}}`)
	s.server(`{"id":5,"subscribed":{"channel":"a"}}`, `< {"id":9,"subscribe":{}}`)
	s.wantIdle()
}

func TestServerSideSubscriptionFailsTemporarily(t *testing.T) {
	s := newStory(t)
	s.client(`{"id":1,"connect":{"subs":{"a":{"recover":true,"epoch":"e","offset":3},"b":null,"other":{}}}}`,
		`> {"id":1,"connect":{}}`)
	s.translator.Opening([]string{"b", "a", "b"})
	s.server(`{"id":1,"connected":{"session":"s"}}`, "hold",
		`> {"id":2,"subscribe":{"channel":"a","since":{"incarnation":"e","seq":3},"presence":true}}`,
		`> {"id":3,"subscribe":{"channel":"b","presence":true}}`)
	s.server(`{"id":2,"error":{"code":503,"message":"later","temporary":true}}`, "close overload")
	s.server(`{"id":3,"subscribed":{"channel":"b"}}`)
}

func TestTooManyServerSideSubscriptions(t *testing.T) {
	s := newStory(t)
	s.client(`{"id":1,"connect":{}}`, `> {"id":1,"connect":{}}`)
	s.translator.Opening([]string{"a"})
	s.server(`{"id":1,"connected":{"session":"s"}}`, "hold", `> {"id":2,"subscribe":{"channel":"a","presence":true}}`)
	s.server(`{"id":2,"error":{"code":429,"message":"too many"}}`, "close forbidden")
	if got := s.translator.work.farewell; got.Code != closeChannelLimit {
		t.Errorf("got %+v, want code %d", got, closeChannelLimit)
	}
}

func TestPartialPresenceIsAnError(t *testing.T) {
	s := openStory(t)
	s.client(`{"id":7,"presence":{"channel":"a"}}`, `> {"id":2,"presence":{"channel":"a"}}`)
	s.server(`{"id":2,"presence":{"members":[{"session":"s"}],"total":2,"users":2}}`,
		`< {"id":7,"error":{"code":106,"message":"the channel has too many members to list; use presence_stats"}}`)
	s.client(`{"id":8,"presence_stats":{"channel":"a"}}`, `> {"id":3,"presence":{"channel":"a"}}`)
	s.server(`{"id":3,"presence":{"members":[{"session":"s"}],"total":2,"users":2}}`,
		`< {"id":8,"presence_stats":{"num_clients":2,"num_users":2}}`)
}

func TestServerEndsSubscription(t *testing.T) {
	const temporary = `{"unsubscribed":{"channel":"a","error":{"code":409,"message":"again","temporary":true}}}`
	s := openStory(t)
	s.server(`{"unsubscribed":{"channel":"a","error":{"code":403,"message":"no"}}}`,
		`< {"push":{"channel":"a","unsubscribe":{"code":2000,"reason":"no"}}}`)
	s.server(temporary, `< {"push":{"channel":"a","unsubscribe":{"code":2500,"reason":"again"}}}`)
	s.server(`{"subscribed":{"channel":"a"}}`, `< {"push":{"channel":"a","subscribe":{}}}`)
	s.server(temporary, "close missed_publications")
	s.wantIdle()
}

func TestSubscriptionExpires(t *testing.T) {
	s := openStory(t)
	s.now = s.now.Truncate(time.Second)
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"channel": "a", "exp": s.now.Unix() + 60}).
		SignedString([]byte(testSecret))
	if err != nil {
		t.Fatal(err)
	}
	s.client(fmt.Sprintf(`{"id":7,"subscribe":{"channel":"a","token":%q}}`, token),
		fmt.Sprintf(`> {"id":2,"subscribe":{"channel":"a","token":%q}}`, token))
	s.server(`{"id":2,"subscribed":{"channel":"a"}}`, `< {"id":7,"subscribe":{"expires":true,"ttl":60}}`)
	// A failed attempt to subscribe again must not remove the expiry time.
	s.client(`{"id":8,"subscribe":{"channel":"a"}}`, `> {"id":3,"subscribe":{"channel":"a"}}`)
	s.server(`{"id":3,"error":{"code":409,"message":"again"}}`, `< {"id":8,"error":{"code":105,"message":"again"}}`)
	s.now = s.now.Add(60*time.Second + auth.DefaultLeeway - time.Second)
	s.step(s.translator.Heartbeat, "< {}")
	s.now = s.now.Add(time.Second)
	s.step(s.translator.Heartbeat, "< {}", `> {"id":4,"unsubscribe":{"channel":"a"}}`)
	// The session may notice the expiry at the same time, but the client must hear of it only once.
	expired := fmt.Sprintf(`{"unsubscribed":{"channel":"a","error":{"code":409,"message":%q,"temporary":true}}}`,
		session.SubscriptionExpired)
	s.server(expired)
	s.server(`{"id":4,"unsubscribed":{"channel":"a"}}`,
		`< {"push":{"channel":"a","unsubscribe":{"code":2501,"reason":"subscription expired"}}}`)
	s.server(expired)
	s.wantIdle()
}

func TestHistoryReportsGaps(t *testing.T) {
	s := openStory(t)
	s.client(`{"id":7,"history":{"channel":"a","limit":5,"since":{"offset":3}}}`,
		`> {"id":2,"history":{"channel":"a","limit":1,"newest":true}}`)
	s.server(`{"id":2,"history":{"channel":"a","position":{"incarnation":"e","seq":9}}}`,
		`> {"id":3,"history":{"channel":"a","since":{"incarnation":"e","seq":3},"limit":5}}`)
	s.server(`{"id":3,"history":{"channel":"a","position":{"incarnation":"e","seq":9},"gap":true}}`,
		`< {"id":7,"error":{"code":112,"message":"publications after this position are no longer available"}}`)
}

// TestSavedState pins the format, because a later release must read it.
func TestSavedState(t *testing.T) {
	d := newEndpoint(t).json
	const state = "\x01" +
		`{"open":true,"renews":true,"last_id":4,"subs":[{"channel":"a","user":"ann","expires_ms":5},{"channel":"b","by_server":true}],"calls":[{"id":4,"client_id":9,"kind":8}]}`
	restored, err := d.RestoreTranslator("demo", []byte(state))
	if err != nil {
		t.Fatal(err)
	}
	if got, ok := restored.AppendState(nil); !ok || string(got) != state {
		t.Errorf("got %q, want %q", got, state)
	}
	s := &story{T: t, translator: restored.(*translator)}
	s.server(`{"id":4,"rpc":{"data":1}}`, `< {"id":9,"rpc":{"data":1}}`)
	for _, bad := range [][2]string{
		{"other", state}, {"demo", ""}, {"demo", "\x02{}"}, {"demo", "\x01{"},
		{"demo", "\x01" + `{"calls":[{"kind":200}]}`},
	} {
		if _, err := d.RestoreTranslator(bad[0], []byte(bad[1])); err == nil {
			t.Errorf("%q: got no error", bad)
		}
	}
}

// TestCloseCodes checks that a Centrifugo client reconnects exactly if hawser's own clients do. A
// bad token is the exception, because these clients would send the same token again.
func TestCloseCodes(t *testing.T) {
	for _, c := range cause.All() {
		f := newEndpoint(t).json.Farewell(c.Code)
		if c.Code < cause.Internal {
			if f.Code != uint16(c.Code) && c.Code != cause.WrongDataType {
				t.Errorf("%s: got code %d, want the code from RFC 6455", c.Name, f.Code)
			}
		} else if want := c.Reconnect() && c.Code != cause.BadToken; f.Code < 3000 || f.Code > 3999 ||
			(f.Code < 3500) != want {
			t.Errorf("%s: got code %d, want a code with reconnect=%t", c.Name, f.Code, want)
		}
	}
	reason := explain(cause.BadToken, strings.Repeat("€", 100)).Reason
	if len(reason) > maxReasonBytes || !strings.HasSuffix(reason, "€") {
		t.Errorf("got the reason %q, want whole characters in at most %d bytes", reason, maxReasonBytes)
	}
}

func TestFilter(t *testing.T) {
	const a1 = `{"key":"a","cmp":"eq","val":"1"}`
	const a2 = `{"key":"a","cmp":"in","vals":["2"]}`
	const b1 = `{"key":"b","cmp":"neq","val":"1"}`
	op := func(name string, nodes ...string) string {
		return fmt.Sprintf(`{"op":%q,"nodes":[%s]}`, name, strings.Join(nodes, ","))
	}
	for filter, want := range map[string]string{
		op("and", a1, b1):                     `a in ["1"];b not ["1"];`,
		op("or", a1, a2):                      `a in ["1" "2"];`,
		op("not", op("or", a1, b1)):           `a not ["1"];b in ["1"];`,
		op("not", `{"key":"a","cmp":"nex"}`):  `a prefix [""];`,
		`{"key":"a","cmp":"gte","val":"1.5"}`: `a gte ["1.5"];`,
		op("or", a1, b1):                      "108",
		op("not", op("and", a1, a2)):          "108",
		op("not", `{"key":"a","cmp":"lt"}`):   "108",
		`{"key":"a","cmp":"in","vals":[""]}`:  "108",
		`{"key":"a","cmp":"like"}`:            "107",
		op("and"):                             "107",
		op("and", "null"):                     "107",
		op("not", a1, a2):                     "107",
	} {
		var node protocol.FilterNode
		if err := json.Unmarshal([]byte(filter), &node); err != nil {
			t.Fatal(err)
		}
		conditions, err := conditionsOf(&node, false)
		got := ""
		if err != nil {
			got, conditions = fmt.Sprint(err.Code), nil
		}
		for _, c := range conditions {
			got += fmt.Sprintf("%s %s %q;", c.Tag, c.Is, c.Values)
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", filter, got, want)
		}
	}
}

func TestTTL(t *testing.T) {
	d := newEndpoint(t).json
	for left, want := range map[time.Duration]uint32{
		time.Hour + auth.DefaultLeeway: 3600,
		20 * time.Second:               10,
		-time.Second:                   1,
		1 << 62:                        24*24*3600 - 30,
	} {
		if got := d.ttlOf(left); got != want {
			t.Errorf("%v left: got a TTL of %d, want %d", left, got, want)
		}
	}
}

func TestDisabledEndpoint(t *testing.T) {
	r := httptest.NewRequest("GET", Path, nil)
	if _, ok := NewEndpoint("", "", nil).Match(r); ok {
		t.Error("the endpoint matches without a tenant")
	}
}
