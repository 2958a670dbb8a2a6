package bench

import (
	"encoding/hex"
	"strings"
	"testing"

	clientv1 "hawser/proto/client/v1"

	"hawser/edge/frame"
	"hawser/proto/codec"
)

// hearing is a script that records the publications it receives.
type hearing struct{ heard *[]string }

func (h hearing) handlePublication(_ *peer, data []byte) { *h.heard = append(*h.heard, string(data)) }
func (hearing) handleError(*peer, *clientv1.Error)       {}

func TestCentrifugal(t *testing.T) {
	s, l, p, _ := newScripted(t, codec.Proto)
	s.dialect = centrifugal{}
	l.mu.Lock()
	defer l.mu.Unlock()
	// {id: 1, connect: {}} and {id: 2, subscribe: {channel: "c"}}
	if got, want := hex.EncodeToString(s.dialect.encodeHello(p)), "0408012200"+"0708022a030a0163"; got != want {
		t.Errorf("hello: got %s, want %s", got, want)
	}
	var heard []string
	l.script = hearing{&heard}
	says := func(replies string) {
		b, err := hex.DecodeString(replies)
		if err != nil {
			t.Fatal(err)
		}
		l.handleData(p, frame.Append(nil, frame.Binary, b))
	}
	l.handleData(p, []byte(upgraded))
	says("0408012a00")                  // {id: 1, connect: {}}
	says("0408023200")                  // {id: 2, subscribe: {}}
	says("09220722052203686579" + "00") // {push: {pub: {data: "hey"}}}, and a ping
	if p.phase != ready || strings.Join(heard, ",") != "hey" {
		t.Errorf("got phase %d and %q, want %d and hey", p.phase, heard, ready)
	}
	says("0712050867120162") // {error: {code: 103, message: "b"}}
	if p.phase != gone || l.tally.firstError == nil {
		t.Errorf("a refusal: got phase %d and %v", p.phase, l.tally.firstError)
	}
}
