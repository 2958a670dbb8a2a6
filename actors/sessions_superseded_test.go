package actors

import (
	"strings"
	"testing"
	"time"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// TestRemovalsReachMovingClient keeps the old connection of a move open, here and after a move to another node.
func TestRemovalsReachMovingClient(t *testing.T) {
	for name, remove := range map[string]func(w *world, session string){
		"unsubscribe of the user": func(w *world, _ string) {
			w.system.Change(t.Context(), Change{Tenant: "acme", User: "ann", Unsubscribe: []string{"news"}})
		},
		"unsubscribe of the session": func(w *world, session string) {
			w.system.Change(t.Context(), Change{Tenant: "acme", Session: session, Unsubscribe: []string{"news"}})
		},
		"block":     func(w *world, _ string) { w.system.Block("acme", "ann", w.clock.Now().Add(time.Hour)) },
		"kick":      func(w *world, session string) { w.system.KickSession("acme", session) },
		"reconnect": func(w *world, session string) { w.system.CloseSession("acme", session, cause.TokenExpired) },
		"demand":    func(w *world, _ string) { w.system.CloseRevoked("acme", "ann", w.clock.Now().Add(time.Second), false) },
	} {
		for _, isRemote := range []bool{false, true} {
			w := newWorld(t, nil)
			w.stream("news")
			old := w.dial("ann")
			connected := old.connected()
			old.subscribe("news").conn.Move(moveTo("wss://n2.example", 10*time.Second))
			w.settle()
			if isRemote {
				since := w.clock.Now().UnixMilli() + 1
				w.system.HandleTakeover(ports.Takeover{Tenant: "acme", Session: connected.Session, Generation: 2, Since: since, Node: "n2"})
			} else {
				w.resume("ann", connected.ResumeToken)
			}
			w.publish("news", 1)
			w.settle()
			remove(w, connected.Session)
			w.publish("news", 1)
			w.settle()
			if got := old.got(); strings.Count(got, `"publication"`) != 1 {
				t.Errorf("%s, remote %v: want only the publication from before the removal, got %s", name, isRemote, got)
			}
		}
	}
}

// TestUnsubscribeReachesMember removes a user who appears only in a signature, as in Pusher's presence channels.
func TestUnsubscribeReachesMember(t *testing.T) {
	w, p := newRelabeledWorld(t)
	ann, bob := w.dialAs(codec.Pusher, ""), w.dialAs(codec.Pusher, "")
	ann.subscribeWith("room", `{"user":"ann"}`)
	bob.subscribeWith("room", `{"user":"bob"}`)
	for _, c := range []*client{ann, bob} { // as the translator does
		c.exchange(&clientv1.ClientMessage{Id: 3, Body: &clientv1.ClientMessage_Presence{Presence: &clientv1.GetPresence{Channel: "room"}}})
		p.answer(nil, 0, nil)
		w.settle()
	}
	ann.subscribeWith("private", "{}")
	sessions, _ := w.system.Change(t.Context(), Change{Tenant: "acme", User: "ann", Unsubscribe: []string{"room", "private"}})
	w.settle()
	if sessions != 1 || strings.Count(ann.got(), `"unsubscribed"`) != 2 || strings.Contains(bob.got(), `"unsubscribed"`) {
		t.Errorf("got %d sessions, %s for ann and %s for bob", sessions, ann.got(), bob.got())
	}
	w.system.CloseRevoked("acme", "bob", w.clock.Now().Add(time.Second), false)
	w.settle()
	wantPart(t, "a member after a logout", bob.got(), "close token_expired")
}
