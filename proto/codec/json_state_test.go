package codec

import (
	"testing"

	clientv1 "hawser/proto/client/v1"
)

func TestGoldenState(t *testing.T) {
	position := &clientv1.Position{Incarnation: "i", Seq: 3}
	checkGolden(t,
		`{"id":2,"update":{"channel":"a","ops":[{"op":"set","key":"k","data":null,"ttl_ms":5,"ephemeral":true},`+
			`{"op":"append","key":"t","text":"hi","offset":0,"cancellable":true,"fence":2},{"op":"append","key":"t"}],"if_position":{"incarnation":"i","seq":3}}}`,
		&clientv1.ClientMessage{
			Id: 2,
			Body: &clientv1.ClientMessage_Update{
				Update: &clientv1.Update{Channel: "a", IfPosition: position, Ops: []*clientv1.Operation{
					{Op: "set", Key: "k", Data: []byte("null"), TtlMs: 5, Ephemeral: true},
					{Op: "append", Key: "t", Text: "hi", Offset: new(uint64), Cancellable: true, Fence: 2},
					{Op: "append", Key: "t"}}},
			},
		}, AppendClient, DecodeClient)

	for text, m := range map[string]*clientv1.ServerMessage{
		`{"id":1,"subscribed":{"channel":"a","recoverable":true,"state":true}}`: {
			Id: 1,
			Body: &clientv1.ServerMessage_Subscribed{
				Subscribed: &clientv1.Subscribed{Channel: "a", Recoverable: true, State: true}},
		},
		`{"access":{"channel":"b","read_only":true}}`: {
			Body: &clientv1.ServerMessage_Access{Access: &clientv1.Access{Channel: "b", ReadOnly: true}},
		},
		`{"id":2,"updated":{"position":{"incarnation":"i","seq":3}}}`: {
			Id:   2,
			Body: &clientv1.ServerMessage_Updated{Updated: &clientv1.Updated{Position: position}},
		},
		`{"state":{"channel":"a","seq":4,"ops":[{"op":"append","key":"t","text":"hi"}]}}`: {
			Body: &clientv1.ServerMessage_State{
				State: &clientv1.State{
					Channel: "a",
					Seq:     4,
					Ops:     []*clientv1.Operation{{Op: "append", Key: "t", Text: "hi"}},
				},
			},
		},
		`{"state":{"channel":"a","incarnation":"i","seq":3,"snapshot":true,"ops":[{"op":"set","key":"k","data":{"x":1},"session":"s","user":"u"}],"more":true,"start_seq":2,"purged":true}}`: {
			Body: &clientv1.ServerMessage_State{
				State: &clientv1.State{
					Channel:     "a",
					Incarnation: "i",
					Seq:         3,
					Snapshot:    true,
					More:        true,
					StartSeq:    2,
					Purged:      true,
					Ops: []*clientv1.Operation{{
						Op:      "set",
						Key:     "k",
						Data:    []byte(`{"x":1}`),
						Session: "s",
						User:    "u",
					}},
				},
			}},
	} {
		checkGolden(t, text, m, AppendServer, DecodeServer)
	}
}

func TestOperationsMustBeAnArray(t *testing.T) {
	commands, invalid, err := DecodeCommands(JSON, []byte(`{"id":1,"update":{"channel":"a","ops":{"op":"set"}}}`))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := invalid[commands[0]], "update.ops must be an array"; got == nil || got.Error() != want {
		t.Errorf("got %v, want %q", got, want)
	}
}
