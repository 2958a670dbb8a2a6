package codec

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"testing"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/tags"
)

// TestInvalidValueFailsOneCommand verifies that the other commands in a frame are decoded
// if one command is invalid.
func TestInvalidValueFailsOneCommand(t *testing.T) {
	for body, want := range map[string]string{
		`"subscribe":{"channel":"a","filter":{"x":null}}`:        "filter on tag x: the value must be a string, a number or a boolean",
		`"subscribe":{"channel":"a","filter":"x"}`:               "filter must be a JSON object",
		`"subscribe":{"channel":null,"since":{"seq":-1}}`:        "subscribe.since.seq must be a non-negative integer of at most 64 bits",
		`"subscribe":{"channel":7}`:                              "subscribe.channel must be a string",
		`"subscribe":{"channel":"a","presence":"yes"}`:           "subscribe.presence must be true or false",
		`"subscribe":"a"`:                                        "subscribe must be an object",
		`"publish":{"channel":"a","tags":{"x":[1]}}`:             "tag x: the value must be a string, a number or a boolean",
		`"publish":{"channel":"a","data_base64":"%"}`:            "data_base64 must be a base64-encoded string with padding",
		`"publish":{"channel":"a","data_base64":5}`:              "publish.data_base64 must be a base64-encoded string with padding",
		`"history":{"channel":"a","limit":2.5}`:                  "history.limit must be a non-negative integer of at most 32 bits",
		`"traceparent":{},"rpc":{"method":"a.b","data":{"x":1}}`: "traceparent must be a string",
	} {
		commands, invalid, err := DecodeCommands(JSON, []byte(`[{"ping":{}},{`+body+`,"id":7},{"id":8,"ping":{}}]`))
		if err != nil || len(commands) != 3 || len(invalid) != 1 {
			t.Errorf("%s: got %v, %v, %v, want three commands of which one is invalid", body, commands, invalid, err)
			continue
		}
		if bad := commands[1]; bad.Id != 7 || bad.Body != nil || invalid[bad].Error() != want || commands[2].GetPing() == nil {
			t.Errorf("%s: got %v, %q, want id 7 without a body, %q", body, bad, invalid[bad], want)
		}
	}
}

func TestUnanswerableCommandFailsFrame(t *testing.T) {
	for _, frame := range []string{`{"id":"x","ping":{}}`, `{"id":1,"ping":{}`, `{"id":1,"stream":{"messages":-1}}`, `{"ping":{},"refresh":{}}`} {
		if _, _, err := DecodeCommands(JSON, []byte(frame)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: got %v, want ErrMalformed", frame, err)
		}
	}
}

// TestTagsHaveOneRule verifies that tags are parsed identically in a client command, an API
// request and a NATS header.
func TestTagsHaveOneRule(t *testing.T) {
	for text, want := range map[string]map[string]string{
		`{"a":true,"b":1.0,"c":null,"d":"1.0","e":12345678901234567891}`: {"a": "true", "b": "1.0", "d": "1.0", "e": "12345678901234567891"},
		`[ ]`: nil,
	} {
		commands, clientErr := DecodeClient(JSON, []byte(`{"publish":{"tags":`+text+`}}`))
		request := new(appv1.PublishRequest)
		apiErr := UnmarshalMessage([]byte(`{"tags":`+text+`}`), request)
		header, headerErr := tags.Read([]byte(text))
		if err := errors.Join(clientErr, apiErr, headerErr); err != nil {
			t.Fatal(err)
		}
		for _, got := range []map[string]string{commands[0].GetPublish().Tags, request.Tags, header} {
			if !maps.Equal(got, want) {
				t.Errorf("%s: got %v, want %v", text, got, want)
			}
		}
	}
}

func TestMessageAcceptsCommonSpellings(t *testing.T) {
	want := &clientv1.GetHistory{Channel: "a", Limit: 20, Since: &clientv1.Position{Seq: 7}, Filter: []*clientv1.Condition{{Tag: "a", Is: "in", Values: []string{"true"}}}}
	got := new(clientv1.GetHistory)
	err := UnmarshalMessage([]byte("\uFEFF"+`{"channel":"a","limit":20.0,"since":{"seq":7},"filter":{"a":true}}`), got)
	if err != nil || !proto.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	send := new(appv1.SendRequest)
	if err := UnmarshalMessage([]byte(`{"user":12345678901234567891}`), send); err != nil || send.GetUser() != "12345678901234567891" {
		t.Errorf("got %v, %v, want the number as the user id", send, err)
	}
	for _, text := range []string{`{"channel":42}`, `{"channel":true}`, `{"limit":-1}`, `{"limit":""}`, `{"filter":{"a":null}}`} {
		if err := UnmarshalMessage([]byte(text), new(clientv1.GetHistory)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: got %v, want ErrMalformed", text, err)
		}
	}
}

// TestFilterVectors runs the test cases that the SDKs also use for their local filters.
func TestFilterVectors(t *testing.T) {
	text, err := os.ReadFile("../vectors/values/filters.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		Filter           json.RawMessage
		Matches, Rejects []map[string]string
		Invalid          bool
	}
	if err := json.Unmarshal(text, &cases); err != nil {
		t.Fatal(err)
	}
	for _, c := range cases {
		conditions, decodeErr := DecodeFilter(c.Filter)
		f, compileErr := tags.Compile(conditions)
		if err := errors.Join(decodeErr, compileErr); (err != nil) != c.Invalid {
			t.Errorf("%s: got error %v, want invalid = %v", c.Filter, err, c.Invalid)
		}
		for i, all := range append(c.Matches, c.Rejects...) {
			if got, want := f.Fits(all), i < len(c.Matches); got != want {
				t.Errorf("%s with %q: got %v, want %v", c.Filter, all, got, want)
			}
		}
	}
}
