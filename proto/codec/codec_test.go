package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/tags"
)

// TestRoundTrip encodes and decodes random messages of every type in both protocols.
func TestRoundTrip(t *testing.T) {
	seed := uint64(time.Now().UnixNano())
	r := random{rand.New(rand.NewPCG(seed, 0))}
	const rounds = 2000
	for i := range rounds {
		for _, p := range All {
			if err := errors.Join(roundTripClient(t, p, r.client(i)), roundTripServer(t, p, r.server(i))); err != nil {
				t.Fatalf("seed %d, message %d, %s: %v", seed, i, p.Subprotocol(), err)
			}
		}
	}
}

func roundTripClient(t *testing.T, p Protocol, m *clientv1.ClientMessage) error {
	return roundTrip(t, p, m, AppendClient, DecodeClient)
}

func roundTripServer(t *testing.T, p Protocol, m *clientv1.ServerMessage) error {
	return roundTrip(t, p, m, AppendServer, DecodeServer)
}

// roundTrip appends the encoding of m to a non-empty buffer, decodes it, and compares the
// result with m.
func roundTrip[M proto.Message](t *testing.T, p Protocol, m M, encode func([]byte, Protocol, M) []byte,
	decode func(Protocol, []byte) ([]M, error)) error {
	const before = "kept"
	frame := encode([]byte(before), p, m)
	if string(frame[:len(before)]) != before {
		return fmt.Errorf("%q: bytes in front of the message changed", frame)
	}
	frame = frame[len(before):]
	got, err := decode(p, frame)
	if err != nil {
		return fmt.Errorf("%q: %w", frame, err)
	}
	want := m
	if p == JSON {
		want = asJSON(t, m)
	}
	if len(got) != 1 || !proto.Equal(got[0], want) {
		return fmt.Errorf("%q: got %v, want %v", frame, got, want)
	}
	return nil
}

// TestGolden verifies the exact JSON encoding, on which clients depend.
func TestGolden(t *testing.T) {
	client := map[string]*clientv1.ClientMessage{
		`{"id":1,"connect":{"token":"…"}}`: {Id: 1, Body: &clientv1.ClientMessage_Connect{Connect: &clientv1.Connect{Token: "…"}}},
		`{"id":2,"subscribe":{"channel":"a","since":{"incarnation":"i","seq":3},"presence":true}}`: {Id: 2, Body: &clientv1.ClientMessage_Subscribe{
			Subscribe: &clientv1.Subscribe{Channel: "a", Since: &clientv1.Position{Incarnation: "i", Seq: 3}, Presence: true}}},
		`{"id":2,"presence":{"channel":"a"}}`: {Id: 2, Body: &clientv1.ClientMessage_Presence{Presence: &clientv1.GetPresence{Channel: "a"}}},
		`{"id":2,"history":{"channel":"a","since":{"incarnation":"i","seq":3},"limit":5}}`: {Id: 2, Body: &clientv1.ClientMessage_History{
			History: &clientv1.GetHistory{Channel: "a", Since: &clientv1.Position{Incarnation: "i", Seq: 3}, Limit: 5}}},
		`{"id":2,"subscribe":{"channel":"news"}}`:            {Id: 2, Body: &clientv1.ClientMessage_Subscribe{Subscribe: &clientv1.Subscribe{Channel: "news"}}},
		`{"unsubscribe":{"channel":"news"}}`:                 {Body: &clientv1.ClientMessage_Unsubscribe{Unsubscribe: &clientv1.Unsubscribe{Channel: "news"}}},
		`{"id":3,"publish":{"channel":"news","data":[1,2]}}`: {Id: 3, Body: &clientv1.ClientMessage_Publish{Publish: &clientv1.Publish{Channel: "news", Data: []byte("[1,2]")}}},
		`{"id":4,"rpc":{"method":"svc.op","data":{"a":1}}}`:  {Id: 4, Body: &clientv1.ClientMessage_Rpc{Rpc: &clientv1.Rpc{Method: "svc.op", Data: []byte(`{"a":1}`)}}},
		`{"id":5,"refresh":{"token":"new"}}`:                 {Id: 5, Body: &clientv1.ClientMessage_Refresh{Refresh: &clientv1.Refresh{Token: "new"}}},
		`{"ping":{}}`:                                        {Body: &clientv1.ClientMessage_Ping{Ping: &clientv1.Ping{}}},
	}
	for text, m := range client {
		checkGolden(t, text, m, AppendClient, DecodeClient)
	}
	server := map[string]*clientv1.ServerMessage{
		`{"id":1,"connected":{"session":"…","resume_token":"…","ping_ms":25000,"node":"…"}}`: {Id: 1, Body: &clientv1.ServerMessage_Connected{
			Connected: &clientv1.Connected{Session: "…", ResumeToken: "…", PingMs: 25000, Node: "…"}}},
		`{"connected":{"session":"…","limits":{"message_bytes":65536,"channels":128,"commands_per_second":100,"command_burst":200}}}`: {
			Body: &clientv1.ServerMessage_Connected{Connected: &clientv1.Connected{Session: "…", Limits: &clientv1.Limits{
				MessageBytes: 65536, Channels: 128, CommandsPerSecond: 100, CommandBurst: 200}}}},
		`{"publication":{"channel":"a","data":"hi","sender":{"user":"ann","claims":{"name":"Ann"}}}}`: {
			Body: &clientv1.ServerMessage_Publication{Publication: &clientv1.Publication{Channel: "a", Data: []byte(`"hi"`),
				Sender: &clientv1.Sender{User: "ann", Claims: []byte(`{"name":"Ann"}`)}}}},
		`{"publication":{"channel":"a","data":"hi","sender":{}}}`: {Body: &clientv1.ServerMessage_Publication{
			Publication: &clientv1.Publication{Channel: "a", Data: []byte(`"hi"`), Sender: &clientv1.Sender{}}}},
		`{"join":{"channel":"a","member":{"session":"s","user":"u","claims":{"name":"U"}}}}`: {Body: &clientv1.ServerMessage_Join{
			Join: &clientv1.Join{Channel: "a", Member: &clientv1.Member{Session: "s", User: "u", Claims: []byte(`{"name":"U"}`)}}}},
		`{"id":2,"subscribed":{"channel":"news"}}`: {Id: 2, Body: &clientv1.ServerMessage_Subscribed{Subscribed: &clientv1.Subscribed{Channel: "news"}}},
		`{"publication":{"channel":"news","seq":42,"data":"hi"}}`: {Body: &clientv1.ServerMessage_Publication{
			Publication: &clientv1.Publication{Channel: "news", Seq: 42, Data: []byte(`"hi"`)}}},
		`{"id":3,"error":{"code":404,"message":"unknown channel","temporary":false}}`: {Id: 3, Body: &clientv1.ServerMessage_Error{
			Error: &clientv1.Error{Code: 404, Message: "unknown channel"}}},
		`{"unsubscribed":{"channel":"news","error":{"code":503,"message":"gone","temporary":true}}}`: {Body: &clientv1.ServerMessage_Unsubscribed{
			Unsubscribed: &clientv1.Unsubscribed{Channel: "news", Error: &clientv1.Error{Code: 503, Message: "gone", Temporary: true}}}},
		`{"id":3,"published":{}}`:                {Id: 3, Body: &clientv1.ServerMessage_Published{Published: &clientv1.Published{}}},
		`{"id":4,"rpc":{"data":{"sum":3}}}`:      {Id: 4, Body: &clientv1.ServerMessage_Rpc{Rpc: &clientv1.RpcResult{Data: []byte(`{"sum":3}`)}}},
		`{"id":5,"refreshed":{"expires_ms":60}}`: {Id: 5, Body: &clientv1.ServerMessage_Refreshed{Refreshed: &clientv1.Refreshed{ExpiresMs: 60}}},
		`{"pong":{}}`:                            {Body: &clientv1.ServerMessage_Pong{Pong: &clientv1.Pong{}}},
		`{"direct":{"data_base64":"/w=="}}`:      {Body: &clientv1.ServerMessage_Direct{Direct: &clientv1.Direct{Data: []byte{0xff}}}},
		`{"id":4,"subscribed":{"channel":"a.b","recoverable":true,"position":{"incarnation":"x1","seq":7},"recovered":true}}`: {Id: 4,
			Body: &clientv1.ServerMessage_Subscribed{Subscribed: &clientv1.Subscribed{Channel: "a.b", Recoverable: true,
				Position: &clientv1.Position{Incarnation: "x1", Seq: 7}, Recovered: true}}},
		`{"disconnect":{"code":4307,"reason":"moved","reconnect":true,"retry_after_ms":0,"url":"ws://h:1"}}`: {Body: &clientv1.ServerMessage_Disconnect{
			Disconnect: &clientv1.Disconnect{Code: 4307, Reason: "moved", Reconnect: true, Url: "ws://h:1"}}},
		`{"move":{"url":"ws://h:1","node":"n2","within_ms":10000,"reason":"drain"}}`: {Body: &clientv1.ServerMessage_Move{
			Move: &clientv1.Move{Url: "ws://h:1", Node: "n2", WithinMs: 10000, Reason: "drain"}}},
		`{"id":3,"presence":{"channel":"a","members":[{"session":"s1","user":"ann"},{"session":"s2"}],"total":2}}`: {Id: 3, Body: &clientv1.ServerMessage_Presence{
			Presence: &clientv1.Presence{Channel: "a", Members: []*clientv1.Member{{Session: "s1", User: "ann"}, {Session: "s2"}}, Total: 2}}},
		`{"id":3,"history":{"channel":"a","publications":[{"channel":"a","seq":1,"data":1},{"channel":"a","seq":4,"data":"x"}],"position":{"incarnation":"i","seq":4},"more":true,"gap":true}}`: {Id: 3,
			Body: &clientv1.ServerMessage_History{History: &clientv1.History{Channel: "a", Publications: []*clientv1.Publication{
				{Channel: "a", Seq: 1, Data: []byte("1")}, {Channel: "a", Seq: 4, Data: []byte(`"x"`)}},
				Position: &clientv1.Position{Incarnation: "i", Seq: 4}, More: true, Gap: true}}},
		`{"join":{"channel":"a","member":{"session":"s"}}}`:             {Body: &clientv1.ServerMessage_Join{Join: &clientv1.Join{Channel: "a", Member: &clientv1.Member{Session: "s"}}}},
		`{"leave":{"channel":"a","member":{"session":"s","user":"u"}}}`: {Body: &clientv1.ServerMessage_Leave{Leave: &clientv1.Leave{Channel: "a", Member: &clientv1.Member{Session: "s", User: "u"}}}},
		`{"degraded":{"on":true,"reason":"nats"}}`:                      {Body: &clientv1.ServerMessage_Degraded{Degraded: &clientv1.Degraded{On: true, Reason: "nats"}}},
		`{"disconnect":{"code":1012,"reason":"shutdown","reconnect":true,"retry_after_ms":900}}`: {Body: &clientv1.ServerMessage_Disconnect{
			Disconnect: &clientv1.Disconnect{Code: 1012, Reason: "shutdown", Reconnect: true, RetryAfterMs: 900}}},
	}
	for text, m := range server {
		checkGolden(t, text, m, AppendServer, DecodeServer)
	}
}

func checkGolden[M proto.Message](t *testing.T, text string, m M, encode func([]byte, Protocol, M) []byte,
	decode func(Protocol, []byte) ([]M, error)) {
	t.Helper()
	if got := string(encode(nil, JSON, m)); got != text {
		t.Errorf("encode: got %s, want %s", got, text)
	}
	got, err := decode(JSON, []byte(text))
	if err != nil || len(got) != 1 || !proto.Equal(got[0], m) {
		t.Errorf("decode %s: got %v, %v, want %v", text, got, err, m)
	}
}

// TestData verifies the table in the "Data" section of PROTOCOL.md.
func TestData(t *testing.T) {
	for data, want := range map[string]string{
		``:              `{"publication":{"channel":"c"}}`,
		`{"a": 1}`:      `{"publication":{"channel":"c","data":{"a": 1}}}`,
		`null`:          `{"publication":{"channel":"c","data":null}}`,
		`hello`:         `{"publication":{"channel":"c","data":"hello"}}`,
		`{"a":`:         `{"publication":{"channel":"c","data":"{\"a\":"}}`,
		"\xff\x00":      `{"publication":{"channel":"c","data_base64":"/wA="}}`,
		"\"\xff\"":      `{"publication":{"channel":"c","data_base64":"Iv8i"}}`,
		"a\u2028b":      `{"publication":{"channel":"c","data":"a\u2028b"}}`,
		"a\tb\r\n":      `{"publication":{"channel":"c","data":"a\tb\r\n"}}`,
		"tab\tand\x01":  `{"publication":{"channel":"c","data_base64":"dGFiCWFuZAE="}}`,
		"\x01\x2c":      `{"publication":{"channel":"c","data_base64":"ASw="}}`,
		"\u0085":        `{"publication":{"channel":"c","data_base64":"woU="}}`,
		`"a` + "\u2029": `{"publication":{"channel":"c","data":"\"a\u2029"}}`,
	} {
		m := &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{Publication: &clientv1.Publication{Channel: "c", Data: []byte(data)}}}
		got := AppendServer(nil, JSON, m)
		if string(got) != want {
			t.Errorf("data %q: got %s, want %s", data, got, want)
		}
		if !json.Valid(got) {
			t.Errorf("data %q: %s is not JSON", data, got)
		}
	}
}

// TestDataAsBytes verifies that AppendServerBytes always uses data_base64 in JSON, both for
// single publications and in history pages. The binary encoding is unaffected.
func TestDataAsBytes(t *testing.T) {
	for data, want := range map[string]string{``: ``, `11`: `MTE=`, `hello`: `aGVsbG8=`, `{"a":1}`: `eyJhIjoxfQ==`, "\xff\x00": `/wA=`} {
		p := &clientv1.Publication{Channel: "c", Seq: 1, Data: []byte(data)}
		one := `{"channel":"c","seq":1,"data_base64":"` + want + `"}`
		for text, m := range map[string]*clientv1.ServerMessage{
			`{"publication":` + one + `}`: {Body: &clientv1.ServerMessage_Publication{Publication: p}},
			`{"id":1,"history":{"channel":"c","publications":[` + one + `]}}`: {Id: 1, Body: &clientv1.ServerMessage_History{
				History: &clientv1.History{Channel: "c", Publications: []*clientv1.Publication{p}}}},
		} {
			checkGolden(t, text, m, AppendServerBytes, DecodeServer)
			if got, want := AppendServerBytes(nil, Proto, m), AppendServer(nil, Proto, m); !bytes.Equal(got, want) {
				t.Errorf("data %q, binary form: got %x, want %x", data, got, want)
			}
		}
	}
}

// TestDataFromClient verifies that data_base64 takes precedence over data, even if it is
// empty.
func TestDataFromClient(t *testing.T) {
	for frame, want := range map[string]string{
		`{"publish":{"channel":"c","data":{"a" : 1}}}`:              `{"a" : 1}`,
		`{"publish":{"channel":"c","data":null}}`:                   `null`,
		`{"publish":{"channel":"c"}}`:                               ``,
		`{"publish":{"channel":"c","data_base64":"/wA="}}`:          "\xff\x00",
		`{"publish":{"channel":"c","data":1,"data_base64":"YQ=="}}`: "a",
		`{"publish":{"channel":"c","data":1,"data_base64":""}}`:     "",
	} {
		got, err := DecodeClient(JSON, []byte(frame))
		if err != nil {
			t.Fatalf("%s: %v", frame, err)
		}
		if data := string(got[0].GetPublish().GetData()); data != want {
			t.Errorf("%s: got data %q, want %q", frame, data, want)
		}
	}
}

// TestMalformed verifies that the decoder rejects malformed frames, for which a server
// closes the connection with cause.BadRequest.
func TestMalformed(t *testing.T) {
	frames := map[Protocol]map[string]string{
		JSON: {
			"empty":                 "",
			"white space":           " \n",
			"number":                "1",
			"string":                `"ping"`,
			"null":                  "null",
			"not JSON":              "{",
			"trailing comma":        `{"ping":{},}`,
			"two objects":           `{"ping":{}}{"ping":{}}`,
			"bytes after it":        `{"ping":{}} x`,
			"empty array":           `[]`,
			"array of numbers":      `[1]`,
			"array in an array":     `[[{"ping":{}}]]`,
			"null in an array":      `[null]`,
			"second element bad":    `[{"ping":{}},{"id":-1}]`,
			"two commands":          `{"ping":{},"subscribe":{"channel":"a"}}`,
			"id of text":            `{"id":"1","ping":{}}`,
			"id below 0":            `{"id":-1,"ping":{}}`,
			"id above 32 bits":      `{"id":4294967296,"ping":{}}`,
			"id with a fraction":    `{"id":1.5,"ping":{}}`,
			"body of another type":  `{"subscribe":"news"}`,
			"channel of a number":   `{"subscribe":{"channel":1}}`,
			"base64 that is none":   `{"publish":{"channel":"a","data_base64":"*"}}`,
			"base64 unpadded":       `{"publish":{"channel":"a","data_base64":"YQ"}}`,
			"deeper than any stack": strings.Repeat("[", 100_000),
			"one message too many":  "[" + strings.Repeat(`{"ping":{}},`, MaxMessagesPerFrame) + `{"ping":{}}]`,
		},
		Proto: {
			"empty":                "",
			"type byte alone":      "\x07",
			"length past the end":  "\x07\x03\x42\x00",
			"length of 2^63":       "\x07\xff\xff\xff\xff\xff\xff\xff\xff\x7f",
			"length of 2^64":       "\x07\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02",
			"unfinished length":    "\x07\x80",
			"not protobuf":         "\x07\x02\xff\xff",
			"type byte of another": "\x01\x02\x42\x00", // the type byte of connect on a ping message
			"bad UTF-8":            "\x03\x05\x1a\x03\x0a\x01\xff",
			"second record bad":    "\x07\x02\x42\x00\x07",
			"one message too many": strings.Repeat("\x07\x02\x42\x00", MaxMessagesPerFrame+1),
		},
	}
	for p, cases := range frames {
		for name, frame := range cases {
			if got, err := DecodeClient(p, []byte(frame)); !errors.Is(err, ErrMalformed) {
				t.Errorf("%s, %s: got %v, %v, want ErrMalformed", p.Subprotocol(), name, got, err)
			}
		}
	}
}

// TestFullFrame verifies that a frame with exactly MaxMessagesPerFrame messages is decoded
// in order.
func TestFullFrame(t *testing.T) {
	object := make([]string, MaxMessagesPerFrame)
	var records []byte
	for i := range object {
		m := &clientv1.ClientMessage{Id: uint32(i + 1), Body: &clientv1.ClientMessage_Ping{Ping: &clientv1.Ping{}}}
		object[i] = string(AppendClient(nil, JSON, m))
		records = AppendClient(records, Proto, m)
	}
	for p, frame := range map[Protocol][]byte{JSON: []byte(" [" + strings.Join(object, " ,\n") + "] "), Proto: records} {
		got, err := DecodeClient(p, frame)
		if err != nil || len(got) != MaxMessagesPerFrame {
			t.Fatalf("%s: got %d messages, %v, want %d", p.Subprotocol(), len(got), err, MaxMessagesPerFrame)
		}
		for i, m := range got {
			if m.Id != uint32(i+1) || m.GetPing() == nil {
				t.Fatalf("%s: message %d: got %v", p.Subprotocol(), i, m)
			}
		}
	}
}

// TestUnknown verifies that message types from a later protocol version do not cause a
// decoding error.
func TestUnknown(t *testing.T) {
	for p, frame := range map[Protocol]string{
		JSON:  `{"id":7,"telepathy":{"channel":"news"},"later":1}`,
		Proto: "\x0c\x06\x08\x07\xaa\x06\x01\x61", // type 0x0c, id 7, and bytes in field 101
	} {
		client, err := DecodeClient(p, []byte(frame))
		if err != nil || len(client) != 1 || client[0].Body != nil || client[0].Id != 7 {
			t.Errorf("%s: got %v, %v, want id 7 without a body", p.Subprotocol(), client, err)
		}
		server, err := DecodeServer(p, []byte(frame))
		if err != nil || len(server) != 1 || server[0].Body != nil || server[0].Id != 7 {
			t.Errorf("%s: got %v, %v, want id 7 without a body", p.Subprotocol(), server, err)
		}
	}
	got, err := DecodeClient(JSON, []byte(`{"subscribe":{"channel":"a","mood":{"seq":1}}}`))
	if err != nil || got[0].GetSubscribe().GetChannel() != "a" {
		t.Errorf("unknown field of a known command: got %v, %v, want it ignored", got, err)
	}
}

// TestInvalidText verifies that invalid UTF-8 in a string is replaced, because protobuf
// rejects it. A backend's error text can contain invalid UTF-8, which used to close the
// client's connection.
func TestInvalidText(t *testing.T) {
	const bad, want = "a\xffb", "a\uFFFDb"
	m := &clientv1.ServerMessage{Id: 9, Body: &clientv1.ServerMessage_Unsubscribed{Unsubscribed: &clientv1.Unsubscribed{
		Channel: bad, Error: &clientv1.Error{Code: 1000, Message: bad}}}}
	for _, p := range All {
		got, err := DecodeServer(p, AppendServer(nil, p, m))
		if err != nil || len(got) != 1 {
			t.Fatalf("%s: got %v, %v, want one message", p.Subprotocol(), got, err)
		}
		u := got[0].GetUnsubscribed()
		if got[0].Id != 9 || u.GetChannel() != want || u.GetError().GetMessage() != want {
			t.Errorf("%s: got %v, want %q in both texts", p.Subprotocol(), got[0], want)
		}
	}
	if m.GetUnsubscribed().GetChannel() != bad {
		t.Error("encoding changed the message")
	}
}

// TestInvalidTextInList verifies that invalid UTF-8 is replaced in the elements of a list
// too.
func TestInvalidTextInList(t *testing.T) {
	m := &clientv1.ServerMessage{Id: 9, Body: &clientv1.ServerMessage_Presence{Presence: &clientv1.Presence{
		Members: []*clientv1.Member{{Session: "s", User: "a\xffb"}}}}}
	for _, p := range All {
		got, err := DecodeServer(p, AppendServer(nil, p, m))
		if err != nil || len(got) != 1 || got[0].GetPresence().GetMembers()[0].GetUser() != "a\uFFFDb" {
			t.Errorf("%s: got %v, %v, want the user with U+FFFD", p.Subprotocol(), got, err)
		}
	}
}

// TestClaimsAreAnObject verifies that claims that are not a JSON object are omitted during
// both encoding and decoding, without corrupting the rest of the message.
func TestClaimsAreAnObject(t *testing.T) {
	for _, bad := range []string{`1`, `null`, `[{}]`, `"x"`, `{`, `{"a":1}{}`, `{"a":1},"x":{}`, "{\"a\":\"\xff\"}", `{} `} {
		m := &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{Publication: &clientv1.Publication{
			Channel: "a", Sender: &clientv1.Sender{User: "u", Claims: []byte(bad)}}}}
		if got, want := string(AppendServer(nil, JSON, m)), `{"publication":{"channel":"a","sender":{"user":"u"}}}`; got != want {
			t.Errorf("claims %q: got %s, want %s", bad, got, want)
		}
	}
	for _, other := range []string{`1`, `null`, `[{}]`, `"x"`} {
		got, err := DecodeServer(JSON, []byte(`{"publication":{"channel":"a","sender":{"user":"u","claims":`+other+`}}}`))
		if err != nil || got[0].GetPublication().GetSender().GetUser() != "u" || got[0].GetPublication().GetSender().Claims != nil {
			t.Errorf("claims %s: got %v, %v, want a sender without claims", other, got, err)
		}
	}
}

// TestTypeBytes verifies that every message type in the schema has a unique type byte.
// Commands must be below 0x80, and all other messages must be at or above it.
func TestTypeBytes(t *testing.T) {
	r := random{rand.New(rand.NewPCG(1, 1))}
	seen := map[byte]bool{TypeUnknown: true}
	note := func(kind byte, client bool, m proto.Message) {
		if seen[kind] {
			t.Errorf("%v: type byte 0x%02x is taken or unknown", m, kind)
		}
		seen[kind] = true
		if client != (kind < 0x80) {
			t.Errorf("%v: type byte 0x%02x is on the wrong side of 0x80", m, kind)
		}
	}
	for i := range kindCount(&clientv1.ClientMessage{}) {
		m := r.client(i)
		note(AppendClient(nil, Proto, m)[0], true, m)
	}
	for i := range kindCount(&clientv1.ServerMessage{}) {
		m := r.server(i)
		note(AppendServer(nil, Proto, m)[0], false, m)
	}
}

func TestSubprotocols(t *testing.T) {
	for _, p := range All {
		if got, ok := Parse(p.Subprotocol()); !ok || got != p {
			t.Errorf("Parse(%q): got %v, %v", p.Subprotocol(), got, ok)
		}
	}
	for _, name := range []string{"", "hawser", "HAWSER.V1.JSON", "hawser.v2.json"} {
		if _, ok := Parse(name); ok {
			t.Errorf("Parse(%q): got ok, want none", name)
		}
	}
	if len(All) != Count {
		t.Errorf("got %d protocols in All, want %d", len(All), Count)
	}
}

// TestDecodersCopy verifies that decoded messages do not reference the input, because the
// caller reuses its buffer immediately.
func TestDecodersCopy(t *testing.T) {
	m := &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Publish{Publish: &clientv1.Publish{Channel: "a", Data: []byte(`"payload"`)}}}
	for _, p := range All {
		frame := AppendClient(nil, p, m)
		got, err := DecodeClient(p, frame)
		if err != nil {
			t.Fatal(err)
		}
		clear(frame)
		if !proto.Equal(got[0], m) {
			t.Errorf("%s: got %v after the buffer was reused, want %v", p.Subprotocol(), got[0], m)
		}
	}
}

func BenchmarkAppendPublication(b *testing.B) {
	m := &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{Publication: &clientv1.Publication{
		Channel: "room.42", Seq: 42, Data: []byte(`{"from":"ann","text":"a message of common size, as in a chat"}`)}}}
	for _, p := range All {
		b.Run(p.Subprotocol(), func(b *testing.B) {
			b.ReportAllocs()
			var buf []byte
			for b.Loop() {
				buf = AppendServer(buf[:0], p, m)
			}
			b.SetBytes(int64(len(buf)))
		})
	}
}

func BenchmarkDecodePublish(b *testing.B) {
	m := &clientv1.ClientMessage{Id: 7, Body: &clientv1.ClientMessage_Publish{Publish: &clientv1.Publish{
		Channel: "room.42", Data: []byte(`{"from":"ann","text":"a message of common size, as in a chat"}`)}}}
	for _, p := range All {
		b.Run(p.Subprotocol(), func(b *testing.B) {
			b.ReportAllocs()
			frame := AppendClient(nil, p, m)
			b.SetBytes(int64(len(frame)))
			for b.Loop() {
				if _, err := DecodeClient(p, frame); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// TestIncompleteFilter verifies that a condition without a value does not produce a filter
// that matches everything. JavaScript clients send such a condition if the value is
// undefined.
func TestIncompleteFilter(t *testing.T) {
	all, err := DecodeClient(JSON, []byte(`{"subscribe":{"channel":"trades","filter":{"price":{}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	if f, err := tags.Compile(all[0].GetSubscribe().GetFilter()); err == nil || !strings.Contains(err.Error(), "price") {
		t.Errorf("got the filter %q, %v, want an error that names price", f.Key(), err)
	}
}
