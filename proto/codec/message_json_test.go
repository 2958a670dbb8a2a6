package codec_test

import (
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// TestMessageJSON verifies that each JSON text decodes to the expected message and that the
// message encodes to the same text.
func TestMessageJSON(t *testing.T) {
	for text, want := range map[string]proto.Message{
		`{"channel":"news","data":{"n": 12345678901234567890}}`: &appv1.PublishRequest{Channel: "news", Data: []byte(`{"n": 12345678901234567890}`)},
		`{"channel":"news","data_base64":"AAc="}`:               &appv1.PublishRequest{Channel: "news", Data: []byte{0, 7}},
		`{"data":null,"sender":{"user":"ann","claims":{"name":"Ann"}}}`: &appv1.PublishRequest{Data: []byte("null"),
			Sender: &clientv1.Sender{User: "ann", Claims: []byte(`{"name":"Ann"}`)}},
		`{"channels":["a","b"]}`: &appv1.CountRequest{Channels: []string{"a", "b"}},
		`{"commands":[{"publish":{"channel":"a"}},{"send":{"user":"ann","data":"hi"}}]}`: &appv1.BatchRequest{Commands: []*appv1.BatchRequest_Command{
			{Body: &appv1.BatchRequest_Command_Publish{Publish: &appv1.PublishRequest{Channel: "a"}}},
			{Body: &appv1.BatchRequest_Command_Send{Send: &appv1.SendRequest{User: "ann", Data: []byte(`"hi"`)}}}}},
		`{"channel":"a","since":{"incarnation":"k3","seq":18446744073709551615},"newest":false,"limit":7}`: &appv1.HistoryRequest{Channel: "a",
			Since: &clientv1.Position{Incarnation: "k3", Seq: 1<<64 - 1}, Limit: 7},
		`{"publications":[{"channel":"a","seq":1,"data_base64":"MTE="}],"more":true,"gap":false,"bytes":true,"truncated":false}`: &appv1.HistoryResponse{
			Publications: []*clientv1.Publication{{Channel: "a", Seq: 1, Data: []byte("11")}}, More: true, Bytes: true},
		`{"members":[],"total":0,"users":0}`: &appv1.PresenceResponse{},
	} {
		got := want.ProtoReflect().New().Interface()
		if err := codec.UnmarshalMessage([]byte(text), got); err != nil || !proto.Equal(got, want) {
			t.Errorf("%s reads as %v, %v", text, got, err)
		}
		if again := string(codec.AppendMessage(nil, want)); again != text {
			t.Errorf("%v writes as %s, want %s", want, again, text)
		}
	}
}

// TestMessageJSONOfPHP verifies that an empty array is accepted in place of an empty
// object, because PHP encodes both as [].
func TestMessageJSONOfPHP(t *testing.T) {
	var empty appv1.PublishRequest
	if err := codec.UnmarshalMessage([]byte(`[ ]`), &empty); err != nil || !proto.Equal(&empty, new(appv1.PublishRequest)) {
		t.Errorf("got %v, %v", &empty, err)
	}
	var got appv1.PublishRequest
	err := codec.UnmarshalMessage([]byte(`{"data":[],"tags":[],"sender":{"claims":[]}}`), &got)
	if want := (&appv1.PublishRequest{Data: []byte("[]"), Sender: &clientv1.Sender{Claims: []byte("{}")}}); err != nil || !proto.Equal(&got, want) {
		t.Errorf("got %v, %v, want %v", &got, err, want)
	}
}

func TestMessageJSONRefuses(t *testing.T) {
	for text, want := range map[string]string{
		``:                        "invalid JSON",
		`{"channel":`:             "invalid JSON",
		`[1]`:                     "expected an object",
		`null`:                    "expected an object",
		"{\"channel\":\"\xff\"}":  "not valid UTF-8",
		`{"channel":1}`:           "channel: must be a string",
		`{"data_base64":"?"}`:     "data_base64: must be a padded base64 string",
		`{"sender":{"claims":1}}`: "sender.claims: must be an object",
		`{"sender":{"name":"x"}}`: "sender.name: unknown field",
		`{"chanel":"a"}`:          "chanel: unknown field",
	} {
		err := codec.UnmarshalMessage([]byte(text), new(appv1.PublishRequest))
		if !errors.Is(err, codec.ErrMalformed) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
	for text, want := range map[string]string{
		`{"commands":[{"publish":{},"send":{}}]}`: `"commands[0].publish" and "commands[0].send" cannot be used together`,
		`{"commands":[{"send":{"user":true}}]}`:   "commands[0].send.user: must be a string",
		`{"commands":{}}`:                         "commands: must be an array",
		`{"commands":[7]}`:                        "commands[0]: must be an object",
	} {
		err := codec.UnmarshalMessage([]byte(text), new(appv1.BatchRequest))
		if !errors.Is(err, codec.ErrMalformed) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestMessageJSONRefusesNumbers(t *testing.T) {
	for text, want := range map[string]string{
		`{"limit":-1}`:             "limit: must be an integer between 0 and 4294967295",
		`{"limit":4294967296}`:     "limit: must be an integer between 0 and 4294967295",
		`{"since":{"seq":"1"}}`:    "since.seq: must be a non-negative integer",
		`{"newest":1}`:             "newest: must be true or false",
		`{"since":[1]}`:            "since: must be an object",
		`{"limit":1,"offset":1.5}`: "offset: unknown field",
	} {
		if err := codec.UnmarshalMessage([]byte(text), new(appv1.HistoryRequest)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func BenchmarkUnmarshalMessage(b *testing.B) {
	text := []byte(`{"channel":"chat","data":{"from":"terminal","text":"hello"},"idempotency_key":"order-17"}`)
	b.ReportAllocs()
	for b.Loop() {
		if err := codec.UnmarshalMessage(text, new(appv1.PublishRequest)); err != nil {
			b.Fatal(err)
		}
	}
}
