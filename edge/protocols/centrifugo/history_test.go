package centrifugo

import (
	"fmt"
	"strings"
	"testing"

	"hawser/actors/ports"
	"hawser/proto/codec"
	"hawser/proto/support/memlimit"
)

// startPaging returns a story whose history call has received its first page, and waits for the response with id 4.
func startPaging(t *testing.T, data string) *story {
	s := openStory(t)
	s.client(`{"id":7,"history":{"channel":"a","limit":-1}}`, `> {"id":2,"history":{"channel":"a","limit":1,"newest":true}}`)
	s.server(`{"id":2,"history":{"position":{"incarnation":"e","seq":9}}}`, `> {"id":3,"history":{"channel":"a","limit":1000}}`)
	s.server(formatPage(3, 4, data), `> {"id":4,"history":{"channel":"a","since":{"incarnation":"e","seq":4},"limit":2}}`)
	return s
}

func formatPage(id, seq int, data string) string {
	return fmt.Sprintf(`{"id":%d,"history":{"publications":[{"seq":%d,"data":%q}],"position":{"incarnation":"e","seq":%[2]d},"more":true}}`,
		id, seq, data)
}

func (s *story) wantReleased() {
	s.Helper()
	s.wantIdle()
	if got := s.translator.dialect.backlogs.bytes.Load(); got != 0 {
		s.Errorf("the node still counts %d bytes", got)
	}
}

func TestHistoryJoinsPages(t *testing.T) {
	s := startPaging(t, "x")
	if _, ok := s.translator.AppendState(nil); ok {
		t.Error("the state was saved without the first page")
	}
	s.server(formatPage(4, 9, "y"),
		`< {"id":7,"history":{"publications":[{"data":"x","offset":4},{"data":"y","offset":9}],"epoch":"e","offset":9}}`)
	s.wantReleased()
}

func TestHistoryFailsIfAPageFails(t *testing.T) {
	s := startPaging(t, "x")
	s.server(`{"id":4,"error":{"code":503,"message":"later","temporary":true}}`,
		`< {"id":7,"error":{"code":100,"message":"later","temporary":true}}`)
	s.wantReleased()
}

func TestHistoryIsLimitedInBytes(t *testing.T) {
	s := startPaging(t, strings.Repeat("x", maxHistoryBytes)) // one publication may have any size
	s.server(formatPage(4, 5, "y"), `< {"id":7,"error":{"code":106,"message":"`+historyTooLarge+`"}}`)
	s.wantReleased()
}

func TestHistoryMustFitTheOutbox(t *testing.T) {
	s := startPaging(t, strings.Repeat("x", 1000))
	page, err := codec.DecodeServer(codec.JSON, []byte(formatPage(4, 9, "y")))
	if err != nil {
		t.Fatal(err)
	}
	reply := ports.Reply{Message: page[0], Fits: func(bytes int) bool { return bytes <= 1000 }}
	s.step(func(out *ports.Translation) { s.translator.ToClient(reply, out) },
		`< {"id":7,"error":{"code":100,"message":"`+errHistoryDoesNotFit.Message+`","temporary":true}}`)
	s.wantReleased()
}

func TestHistoriesShareTheNodesLimit(t *testing.T) {
	s := startPaging(t, "x")
	others := int64(memlimit.CentrifugoBacklogs.Bytes())
	s.translator.dialect.backlogs.bytes.Add(others)
	s.server(formatPage(4, 5, "y"),
		`< {"id":7,"error":{"code":111,"message":"too many commands are waiting on this node","temporary":true}}`)
	s.translator.dialect.backlogs.bytes.Add(-others)
	s.wantReleased()
}

func TestHistoryContinuesFromAnEarlierRelease(t *testing.T) {
	// The request is {channel: "a", limit: 1}, and the state has no epoch.
	const state = "\x01" + `{"open":true,"last_id":3,"calls":[{"id":3,"client_id":7,"kind":12,"request":"CgFhOAE=","newest":9}]}`
	restored, err := newEndpoint(t).json.RestoreTranslator("demo", []byte(state))
	if err != nil {
		t.Fatal(err)
	}
	s := &story{T: t, translator: restored.(*translator)}
	s.server(formatPage(3, 4, "x"), `< {"id":7,"history":{"publications":[{"data":"x","offset":4}],"epoch":"e","offset":9}}`)
}
