package codec

import (
	"encoding/json"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	clientv1 "hawser/proto/client/v1"
)

// FuzzDecodeClient verifies that the server's decoder never panics and that every decoded
// command has the same meaning in both protocols.
func FuzzDecodeClient(f *testing.F) {
	r := random{rand.New(rand.NewPCG(1, 2))}
	for i := range 2 * kindCount(&clientv1.ClientMessage{}) {
		for _, p := range All {
			f.Add(p.Text(), AppendClient(nil, p, r.client(i)))
		}
	}
	f.Add(true, []byte(`[{"ping":{}},{"id":2,"presence":{}}]`))
	f.Add(false, []byte("\x0c\x06\x08\x07\xaa\x06\x01\x61"))
	conditions := []*clientv1.Condition{{Tag: "b", Is: "not", Values: []string{"1"}}, {Tag: "a", Is: "in"}, {Tag: "b", Is: "not"}} // unsorted, with one duplicate
	f.Add(false, AppendClient(nil, Proto, &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Subscribe{Subscribe: &clientv1.Subscribe{Filter: conditions}}}))
	f.Fuzz(func(t *testing.T, text bool, frame []byte) {
		got, err := DecodeClient(protocolOf(text), frame)
		if err != nil {
			return
		}
		for _, m := range got {
			if m.Body != nil {
				checkBoth(t, m, AppendClient, DecodeClient)
			}
		}
	})
}

// FuzzDecodeServer is like FuzzDecodeClient, but for the decoder that the Go SDK uses.
func FuzzDecodeServer(f *testing.F) {
	r := random{rand.New(rand.NewPCG(3, 4))}
	for i := range 2 * kindCount(&clientv1.ServerMessage{}) {
		for _, p := range All {
			f.Add(p.Text(), AppendServer(nil, p, r.server(i)))
		}
	}
	f.Fuzz(func(t *testing.T, text bool, frame []byte) {
		got, err := DecodeServer(protocolOf(text), frame)
		if err != nil {
			return
		}
		for _, m := range got {
			if m.Body != nil {
				checkBoth(t, m, AppendServer, DecodeServer)
			}
		}
	})
}

func protocolOf(text bool) Protocol {
	if text {
		return JSON
	}
	return Proto
}

// checkBoth verifies that m survives a round trip in both protocols. The only change
// allowed is that the JSON protocol turns plain text data into a JSON string.
func checkBoth[M proto.Message](t *testing.T, m M, encode func([]byte, Protocol, M) []byte, decode func(Protocol, []byte) ([]M, error)) {
	t.Helper()
	if err := roundTrip(t, Proto, m, encode, decode); err != nil {
		t.Fatalf("binary: %v", err)
	}
	text := encode(nil, JSON, m)
	if !json.Valid(text) {
		t.Fatalf("JSON form of %v is no JSON: %q", m, text)
	}
	if err := roundTrip(t, JSON, m, encode, decode); err != nil {
		t.Fatalf("JSON: %v", err)
	}
}
