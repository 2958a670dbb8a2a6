package client

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	clientv1 "hawser/proto/client/v1"
)

// ServeExamples starts a server for the examples and returns its URL. The server runs until
// the process exits. The channel "chat" has history, ann and bob are members of "room.1",
// and "private.1" requires a token.
func ServeExamples() string {
	f := newFake(new(testing.T))
	ann := &clientv1.Member{Session: "s1", User: "ann", Claims: []byte(`{"name":"Ann"}`)}
	bob := &clientv1.Member{Session: "s2", User: "bob", Claims: []byte(`{"name":"Bob"}`)}
	f.onConnect = func(m *clientv1.Connect) *clientv1.ServerMessage {
		answer := connectedAnswer(0)
		answer.GetConnected().Limits = &clientv1.Limits{MessageBytes: 64 << 10, Channels: 128, CommandsPerSecond: 100, CommandBurst: 200}
		if m.Token == "" {
			answer.GetConnected().User = ""
		}
		return answer
	}
	f.onSubscribe = func(channel string) *clientv1.Error {
		if strings.HasPrefix(channel, "private.") {
			return &clientv1.Error{Code: 403, Message: `subscribing to channel "` + channel + `" is not allowed: the token does not grant access; check its permissions claim (hw.sub by default)`}
		}
		return nil
	}
	f.onHistory = func(q *clientv1.GetHistory) *clientv1.ServerMessage {
		h := &clientv1.History{Channel: q.Channel, Position: &clientv1.Position{Incarnation: "i1", Seq: 8}}
		for i, text := range []string{`"hello"`, `"hi Ann"`} {
			h.Publications = append(h.Publications, &clientv1.Publication{Channel: q.Channel, Seq: uint64(7 + i), Data: []byte(text),
				Sender: &clientv1.Sender{User: []string{"ann", "bob"}[i]}})
		}
		return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_History{History: h}}
	}
	f.onPresence = func(channel string) *clientv1.ServerMessage {
		return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Presence{Presence: &clientv1.Presence{
			Channel: channel, Members: []*clientv1.Member{ann, bob}, Total: 2}}}
	}
	f.onRPC = func(m *clientv1.Rpc) (*clientv1.ServerMessage, bool) {
		if m.Method != "math.double" {
			return errorAnswer(&clientv1.Error{Code: 503, Message: "no service answers", Temporary: true}), true
		}
		return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Rpc{Rpc: &clientv1.RpcResult{Data: []byte("42")}}}, true
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if ws, err := f.upgrader.Upgrade(w, r); err == nil {
			ws.ReadLoop()
		}
	}))
	return "ws" + strings.TrimPrefix(server.URL, "http") + "/ws/demo"
}
