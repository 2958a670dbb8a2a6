package sse

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

func encodePublication(p *clientv1.Publication) []byte {
	return codec.AppendServer(nil, codec.JSON,
		&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{Publication: p}})
}

// TestOutlineMatchesEncoder verifies that neither the data nor an unusual name is mistaken for a position.
func TestOutlineMatchesEncoder(t *testing.T) {
	misleading := []byte(`{"seq":9, "event":"x", "more":true, "channel":"y"}`)
	for _, want := range []*clientv1.Publication{
		{Channel: "a"},
		{Channel: "a", Seq: 1<<64 - 1},
		{Channel: "a", Event: "e"},
		{Channel: `a","seq":3}\`, Seq: 7, Event: "é,\u2028"},
	} {
		for _, data := range [][]byte{nil, misleading, {0xff}} {
			p := proto.CloneOf(want)
			p.Data, p.Tags = data, map[string]string{"event": "x", "seq": "9"}
			if got := outline(encodePublication(p)); len(got) != 1 || !proto.Equal(got[0].GetPublication(), want) {
				t.Errorf("got %v, want %v", got, want)
			}
		}
	}
	for _, want := range []*clientv1.State{
		{Channel: "a", Seq: 3},
		{Channel: `a"`, Incarnation: "e", Seq: 4, Snapshot: true, More: true},
	} {
		s := proto.CloneOf(want)
		s.Ops = []*clientv1.Operation{{Op: "set", Key: "more", Data: misleading}}
		m := &clientv1.ServerMessage{Body: &clientv1.ServerMessage_State{State: s}}
		got := outline(codec.AppendServer(nil, codec.JSON, m))
		if len(got) != 1 || !proto.Equal(got[0].GetState(), want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

// TestDataIsNotDecoded cuts a publication off within its data, which a decoder would reject.
func TestDataIsNotDecoded(t *testing.T) {
	s := newStory("", "a")
	s.receive(connected, `{"id":1,"subscribed":{"channel":"a","position":{"incarnation":"e","seq":1}}}`)
	whole := encodePublication(&clientv1.Publication{Channel: "a", Seq: 2, Data: []byte(strings.Repeat("x", 1000))})
	s.receive(string(whole[:len(whole)/2]))
	if got := s.eventID(); got != "a=e.2" {
		t.Errorf("got the event ID %q, want a=e.2", got)
	}
}
