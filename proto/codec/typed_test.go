package codec

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	clientv1 "hawser/proto/client/v1"
)

// TestTyped verifies that a type byte followed by an Any decodes as an RPC. Type 0x01 also
// produces a connect command. A response has the same type byte as its request.
func TestTyped(t *testing.T) {
	for frame, want := range map[string]int{"\x01\x0a\x00": 2, "\x02\x0a\x00": 1, "\x7e\x0a": 1, "": 0, "\x02": 0, "\x00\x0a": 0, "\x7f\x0a": 0, "\x82\x0a": 0} {
		got, err := DecodeClient(Typed, []byte(frame))
		if len(got) != want || (err == nil) != (want > 0) {
			t.Errorf("%q: got %v, %v, want %d commands", frame, got, err, want)
			continue
		}
		if want > 0 && (got[want-1].Id != uint32(frame[0]) || got[want-1].GetRpc().Method != TypedMethod(frame[0])) {
			t.Errorf("%q: got %v", frame, got)
		}
	}
	answer := &clientv1.ServerMessage{Id: 2, Body: &clientv1.ServerMessage_Rpc{Rpc: &clientv1.RpcResult{Data: []byte("any")}}}
	if got := string(AppendServer(nil, Typed, answer)); got != "\x02any" {
		t.Errorf("an answer: got %q", got)
	}
	refusal := &clientv1.ServerMessage{Id: 2, Body: &clientv1.ServerMessage_Error{Error: &clientv1.Error{Code: 404, Message: "not \xff text"}}}
	frame, holder, read := AppendServer(nil, Typed, refusal), new(anypb.Any), new(clientv1.ServerMessage)
	if err := proto.Unmarshal(frame[1:], holder); err != nil || frame[0] != TypeOther {
		t.Fatalf("an error: got %q, %v", frame, err)
	}
	if err := holder.UnmarshalTo(read); err != nil || read.GetError().GetCode() != 404 || read.Id != 2 {
		t.Errorf("an error: got %v, %v", read, err)
	}
	if p, ok := Parse("hawser.typed.v1"); !ok || p != Typed || p.Text() {
		t.Errorf("the subprotocol: got %v, %v", p, ok)
	}
}
