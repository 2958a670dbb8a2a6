package pusher

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
	"unsafe"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

const testSession = "AAAAAAAABNIAAAAAAAAE0g" // the socket ID 1234.1234

// newTestTranslator returns the translator of an open session.
func newTestTranslator() *translator {
	apps := new(Apps)
	apps.Set([]App{{ID: "3", Key: "278d425bdf160c739803", Secret: "7ad3773142a6692b25b8", Tenant: "shop", ClientEvents: true, MaxEventBytes: 100}})
	t := New(apps, nil).NewTranslator("shop").(*translator)
	t.Start(new(ports.Translation))
	respond(t, &clientv1.ServerMessage{Id: 1, Body: &clientv1.ServerMessage_Connected{Connected: &clientv1.Connected{Session: testSession}}})
	return t
}

func receive(t ports.Translator, format string, args ...any) *ports.Translation {
	out := new(ports.Translation)
	t.FromClient(fmt.Appendf(nil, format, args...), out)
	return out
}

func respond(t ports.Translator, m *clientv1.ServerMessage) *ports.Translation {
	out := new(ports.Translation)
	t.ToClient(ports.Reply{Message: m}, out)
	return out
}

func subscribeTo(t ports.Translator, channel string) *clientv1.ClientMessage {
	return receive(t, `{"event":"pusher:subscribe","data":{"channel":%q,"auth":"a"}}`, channel).Commands[0]
}

func subscribed(command *clientv1.ClientMessage) *clientv1.ServerMessage {
	return &clientv1.ServerMessage{Id: command.Id, Body: &clientv1.ServerMessage_Subscribed{Subscribed: &clientv1.Subscribed{Channel: command.GetSubscribe().GetChannel()}}}
}

func unavailable(command *clientv1.ClientMessage) *clientv1.ServerMessage {
	return session.ErrorMessage(command.Id, 503, "unavailable", true)
}

func TestIdleTranslatorIsSmall(t *testing.T) {
	tr := newTestTranslator()
	respond(tr, subscribed(subscribeTo(tr, "news")))
	if size := unsafe.Sizeof(*tr); size > 96 || tr.requests != nil || tr.joined != nil {
		t.Errorf("got %d bytes and %+v, want at most 96 bytes and no other memory", size, tr)
	}
}

func TestTemporaryFailureIsRetried(t *testing.T) {
	tr := newTestTranslator()
	out := respond(tr, unavailable(subscribeTo(tr, "private-a")))
	if len(out.Commands) != 1 || len(out.Messages) != 0 {
		t.Fatalf("first failure: got %+v, want an immediate retry", out)
	}
	if out = respond(tr, unavailable(out.Commands[0])); len(out.Commands)+len(out.Messages) != 0 {
		t.Fatalf("second failure: got %+v, want nothing", out)
	}
	tr.Heartbeat(out)
	tr.Heartbeat(out)
	if len(out.Commands) != 1 || out.Commands[0].GetSubscribe().GetToken() != "a\n" {
		t.Fatalf("heartbeats: got %v, want one retry with the signature", out.Commands)
	}
	if out = respond(tr, subscribed(out.Commands[0])); !bytes.Contains(out.Messages[0], []byte(eventSubscribed)) {
		t.Errorf("got %s, want a confirmation", out.Messages)
	}
}

func TestServerEndsSubscription(t *testing.T) {
	for temporary, want := range map[bool]cause.Code{false: 0, true: cause.MissedPublications} {
		tr := newTestTranslator()
		respond(tr, subscribed(subscribeTo(tr, "news")))
		ended := &clientv1.Unsubscribed{Channel: "news", Error: &clientv1.Error{Code: 409, Temporary: temporary}}
		out := respond(tr, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Unsubscribed{Unsubscribed: ended}})
		if out.Close != want || !temporary && !bytes.Contains(bytes.Join(out.Messages, nil), []byte(eventSubscriptionError)) {
			t.Errorf("temporary %v: got the cause %v and %s, want the cause %v or else an error event", temporary, out.Close, out.Messages, want)
		}
	}
}

func TestPartialMemberListIsReported(t *testing.T) {
	const report = `{"event":"pusher:error","data":{"code":null,"message":"the member list of \"presence-a\" is incomplete: it has 1 of 2 users"}}`
	for users, want := range map[uint32]string{1: "", 2: report} {
		tr := newTestTranslator()
		command := respond(tr, subscribed(subscribeTo(tr, "presence-a"))).Commands[0]
		list := &clientv1.Presence{Members: []*clientv1.Member{{User: "ann"}}, Total: users, Users: users}
		out := respond(tr, &clientv1.ServerMessage{Id: command.Id, Body: &clientv1.ServerMessage_Presence{Presence: list}})
		if !bytes.Contains(out.Messages[0], fmt.Appendf(nil, `\"count\":%d`, users)) {
			t.Errorf("got %s, want a confirmation with the count %d", out.Messages[0], users)
		}
		if got := string(bytes.Join(out.Messages[1:], nil)); got != want || len(out.Refusals) != len(out.Messages)-1 {
			t.Errorf("%d users: got %q and the log %v, want %q", users, got, out.Refusals, want)
		}
	}
}

func TestUnsubscribeCancelsRequest(t *testing.T) {
	tr := newTestTranslator()
	command := subscribeTo(tr, "private-a")
	receive(tr, `{"event":"pusher:unsubscribe","data":{"channel":"private-a"}}`)
	if out := respond(tr, subscribed(command)); len(out.Messages) != 0 || tr.joined != nil {
		t.Errorf("got %s and %v, want the late response to be ignored", out.Messages, tr.joined)
	}
}

func TestRemovedAppAcceptsNoCommands(t *testing.T) {
	tr := newTestTranslator()
	tr.dialect.apps.Set(nil)
	if out := receive(tr, `{"event":"pusher:subscribe","data":{"channel":"#server-to-user-ann"}}`); len(out.Commands) != 0 || out.Close != cause.Forbidden {
		t.Errorf("got %+v, want only a close", out)
	}
}

func TestRequestsAreLimited(t *testing.T) {
	tr := newTestTranslator()
	respond(tr, subscribed(subscribeTo(tr, "private-a")))
	for i := range 1000 {
		receive(tr, `{"event":"pusher:subscribe","data":{"channel":"c%d"}}`, i)
		receive(tr, `{"event":"client-a","channel":"private-a"}`)
		receive(tr, `{"event":"pusher:signin"}`)
	}
	if got, want := len(tr.openRequests()), session.DefaultMaxChannels+maxOpenEvents+1; got != want {
		t.Errorf("got %d open requests, want %d", got, want)
	}
}

// TestHandover also fixes the encoding of version 1, which later releases must be able to read.
func TestHandover(t *testing.T) {
	tr := newTestTranslator()
	respond(tr, subscribed(subscribeTo(tr, "private-a")))
	signIn := receive(tr, `{"event":"pusher:signin","data":{"user_data":%q}}`, `{"id":"ann","user_info":1}`).Commands[0]
	respond(tr, &clientv1.ServerMessage{Id: signIn.Id, Body: &clientv1.ServerMessage_Refreshed{}})
	command := subscribeTo(tr, "private-b")
	if _, ok := tr.AppendState(nil); ok {
		t.Error("got a state while a command is running")
	}
	respond(tr, session.ErrorMessage(command.Id, 429, "later", true))

	const want = "\x01" + `{"session":"AAAAAAAABNIAAAAAAAAE0g","last_id":4,"max_channels":128,"joined":[{"name":"private-a"}],` +
		`"user":{"id":"ann","info":"MQ=="},"waiting":[{"step":1,"channel":"private-b","auth":"a"}]}`
	if state, ok := tr.AppendState(nil); !ok || string(state) != want {
		t.Errorf("got %q, %v, want %q", state, ok, want)
	}
	if restored, err := tr.dialect.RestoreTranslator("shop", []byte(want)); err != nil || !reflect.DeepEqual(restored, tr) {
		t.Errorf("got %+v, %v, want %+v", restored, err, tr)
	}
	for _, state := range []string{"", "\x02{}", "\x01{", "\x01" + `{"waiting":[null]}`, "\x01" + `{"waiting":[{"step":4}]}`} {
		if _, err := tr.dialect.RestoreTranslator("shop", []byte(state)); err == nil {
			t.Errorf("%q: got no error", state)
		}
	}
}

// TestFarewell verifies that clients stay away only if they are not welcome.
func TestFarewell(t *testing.T) {
	unwelcome := []cause.Code{cause.BadToken, cause.Forbidden, cause.Replaced, cause.Kicked, cause.SessionLimit, cause.TenantRemoved}
	for _, c := range cause.All() {
		code := new(Dialect).Farewell(c.Code).Code
		if code <= 4000 || code >= 4300 || code < 4100 != slices.Contains(unwelcome, c.Code) {
			t.Errorf("%s: got close code %d", c.Name, code)
		}
	}
}

func TestSocketID(t *testing.T) {
	for id, socket := range map[string]string{testSession: "1234.1234", "_____________________w": "18446744073709551615.18446744073709551615"} {
		if SocketID(id) != socket || SessionID(socket) != id {
			t.Errorf("got %q and %q, want %q and %q", SocketID(id), SessionID(socket), socket, id)
		}
	}
	for _, socket := range []string{"", "1", "1.", "01.1", "+1.1", "1.1.1", "18446744073709551616.1"} {
		if id := SessionID(socket); id != "" {
			t.Errorf("SessionID(%q): got %q, want none", socket, id)
		}
	}
}

// FuzzFromClient passes each line of the input to a translator, and lets the commands succeed.
// The client must receive valid events, and no signature may be accepted.
func FuzzFromClient(f *testing.F) {
	f.Add(`{"event":"pusher:subscribe","data":{"channel":"presence-cache-a","auth":"278d425bdf160c739803:00","channel_data":"{\"user_id\":1,\"user_info\":{}}"}}
{"event":"client-a","channel":"presence-cache-a","data":{"a":[1]}}
{"event":"pusher:unsubscribe","data":"{\"channel\":\"presence-cache-a\"}"}`)
	f.Add(` { "event" : "pusher:signin", "data": {"auth":"k:\n","user_data":"{\"id\":\"\\ud800\"}"} } `)
	f.Add("{\"event\":\"pusher:ping\"}\n[]\n\"\xff\"\n{\"event\":null}")
	f.Fuzz(func(t *testing.T, input string) {
		tr := newTestTranslator()
		for line := range strings.Lines(input) {
			out := receive(tr, "%s", line)
			for i := 0; i < len(out.Commands); i++ {
				c := out.Commands[i]
				credential := ports.Credential{Tenant: "shop", Session: testSession, Channel: c.GetSubscribe().GetChannel(), Token: c.GetSubscribe().GetToken() + c.GetRefresh().GetToken()}
				_, signInErr := tr.dialect.identify(credential)
				if _, err := tr.dialect.permit(credential); err == nil || signInErr == nil {
					t.Fatalf("%q: the signature was accepted", line)
				}
				tr.ToClient(ports.Reply{Message: succeed(c)}, out)
			}
			for _, m := range out.Messages {
				if _, err := decodeFrame(m); err != nil || !utf8.Valid(m) {
					t.Fatalf("%q: got the invalid event %q", line, m)
				}
			}
		}
		if state, ok := tr.AppendState(nil); !ok || tr.requests != nil {
			t.Fatalf("requests are still open: %s", state)
		}
	})
}

// succeed returns the response to a command that has succeeded.
func succeed(c *clientv1.ClientMessage) *clientv1.ServerMessage {
	m := &clientv1.ServerMessage{Id: c.Id}
	switch c.Body.(type) {
	case *clientv1.ClientMessage_Subscribe:
		return subscribed(c)
	case *clientv1.ClientMessage_Presence:
		m.Body = &clientv1.ServerMessage_Presence{}
	case *clientv1.ClientMessage_Refresh:
		m.Body = &clientv1.ServerMessage_Refreshed{}
	case *clientv1.ClientMessage_Publish:
		m.Body = &clientv1.ServerMessage_Published{}
	case *clientv1.ClientMessage_Ping:
		m.Body = &clientv1.ServerMessage_Pong{}
	}
	return m
}

// FuzzEventData verifies that a client receives exactly the string that was published.
func FuzzEventData(f *testing.F) {
	for _, text := range []string{"", "text", `"quoted"`, ` "quoted" `, ` {"a": 1e999}` + "\n", "null", "\x00\u2028", `"`, strings.Repeat("[", 500) + strings.Repeat("]", 500)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var got struct{ Data string }
		event := appendPublication(nil, &clientv1.Publication{Channel: "a", Data: EncodeData(text)}, false)
		if err := json.Unmarshal(event, &got); err != nil || utf8.ValidString(text) && got.Data != text {
			t.Errorf("got %s, %v, want the data %q", event, err, text)
		}
	})
}
