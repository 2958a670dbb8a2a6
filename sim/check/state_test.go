package check

import (
	"strings"
	"testing"
	"time"

	"hawser/sim/event"
	"hawser/sim/scenario"
)

const board = "acme/board"

func sees(t float64, client string, seq uint64, changes event.Keys) event.Event {
	return at(t, event.Event{Kind: event.KeysSeen, Client: client, Channel: board, Epoch: "x", Seq: seq, Text: event.Encode(changes)})
}

func stores(t float64, epoch string, seq uint64, keys event.Keys) event.Event {
	return at(t, event.Event{Kind: event.KeysStored, Channel: board, Epoch: epoch, Seq: seq, OK: true, Text: event.Encode(keys)})
}

func sendsUpdate(t float64, id string, u event.Update) event.Event {
	return at(t, event.Event{Kind: event.UpdateSent, Channel: board, ID: id, Text: event.Encode(u)})
}

func confirms(t float64, id string, seq uint64) event.Event {
	return at(t, event.Event{Kind: event.UpdateConfirmed, Channel: board, ID: id, Epoch: "x", Seq: seq})
}

func failsUpdate(t float64, id string, certain bool) event.Event {
	return at(t, event.Event{Kind: event.UpdateFailed, Channel: board, ID: id, OK: certain})
}

// TestStateChecks gives each checker of state channels a correct and an incorrect continuation
// of the same events.
func TestStateChecks(t *testing.T) {
	one, two := &event.Entry{Value: "1"}, &event.Entry{Value: "2"}
	trail := func(text string) event.Keys { return event.Keys{"trail/a": {Value: text, Status: "streaming"}} }
	answer := func(text, status string) event.Keys { return event.Keys{"answer/a": {Value: text, Status: status}} }
	cursor := event.Keys{"cursor": {Value: "1", Session: "sc0"}}
	u1 := sendsUpdate(2, "u1", event.Update{Key: "trail/a", Text: "u1 "})
	increments := func(id string, to int) event.Event {
		return sendsUpdate(3, id, event.Update{Key: "trail/a", Text: id + " ", Counter: to})
	}
	streamed := story{sendsUpdate(2, "a1", event.Update{Key: "answer/a", Text: "ab"}), confirms(2, "a1", 5),
		sendsUpdate(3, "a2", event.Update{Key: "answer/a", Offset: 2, Text: "cd", Ends: true})}
	for _, c := range []struct {
		id, want         string
		start, good, bad story
	}{
		{"I18", `key "a" is 1 for c1 and missing for c0`,
			story{sees(2, "c0", 5, event.Keys{"a": one}), sees(2, "c1", 5, event.Keys{"a": one}), sees(3, "c0", 6, event.Keys{"a": nil, "b": one})},
			story{sees(4, "c1", 6, event.Keys{"a": nil, "b": one})}, story{sees(4, "c1", 6, event.Keys{"b": one})}},
		{"I18", "c0 went back", story{sees(2, "c0", 5, nil)}, story{sees(3, "c0", 5, nil)}, story{sees(3, "c0", 4, nil)}},
		{"I19", "but c0 lacks it", story{u1, confirms(2, "u1", 5), sees(2, "c1", 4, nil)},
			story{sees(3, "c0", 5, trail("u1 "))}, story{sees(3, "c0", 5, nil)}},
		{"I19", "applied 2 times", story{u1, confirms(2, "u1", 5)}, story{sees(3, "c0", 6, trail("u1 "))}, story{sees(3, "c0", 6, trail("u1 u1 "))}},
		{"I19", "was rejected", story{u1},
			story{failsUpdate(2, "u1", false), sees(3, "c0", 5, trail("u1 "))}, story{failsUpdate(2, "u1", true), sees(3, "c0", 5, trail("u1 "))}},
		{"I19", "but the stream lacks it", story{u1, confirms(2, "u1", 5)},
			story{fault(3, streamDeleted, "", "purge-stream"), stores(4, "y", 0, nil)}, story{stores(4, "y", 0, nil)}},
		{"I19", "both incremented", story{increments("u1", 1), confirms(3, "u1", 5)},
			story{increments("u2", 2), confirms(3, "u2", 6)}, story{increments("u2", 1), confirms(3, "u2", 6)}},
		{"I19", "part of an update", nil,
			story{sees(2, "c0", 5, event.Keys{"left": one, "right": one})}, story{sees(2, "c0", 5, event.Keys{"left": two, "right": one})}},
		{"I20", "the backend sent", streamed, story{sees(4, "c0", 6, answer("abcd", "done"))}, story{sees(4, "c0", 6, answer("abab", "streaming"))}},
		{"I20", "2 bytes were confirmed", streamed, story{sees(4, "c0", 4, nil)}, story{sees(4, "c0", 5, nil)}},
		{"I20", "not complete", streamed, story{sees(4, "c0", 6, answer("ab", "cancelled"))}, story{sees(4, "c0", 6, answer("ab", "done"))}},
		{"I20", `it was "ab" (cancelled)`, append(streamed[:3:3], sees(4, "c0", 6, answer("ab", "cancelled"))),
			story{sees(5, "c0", 7, nil)}, story{sees(5, "c0", 7, answer("abcd", "cancelled"))}},
		{"I21", "although c0 is connected", story{sees(2, "c1", 5, cursor)},
			story{fault(3, "F51", "n1", "nats-cut n1"), sees(4, "c1", 6, event.Keys{"cursor": nil})}, story{sees(4, "c1", 6, event.Keys{"cursor": nil})}},
		{"L7", "c0 ended at position x:5", story{sees(2, "c0", 5, nil), healed(3)}, story{stores(70, "x", 6, nil)}, story{stores(80, "x", 6, nil)}},
		{"L7", "c0 ended with the wrong map", story{sees(2, "c0", 5, event.Keys{"a": one}), healed(3)},
			story{stores(80, "x", 5, event.Keys{"a": one})}, story{stores(80, "x", 5, event.Keys{"a": two})}},
		{"L8", "its session ended", story{healed(3)},
			story{stores(80, "x", 5, cursor)}, story{at(3, event.Event{Kind: event.ClientEnded, Client: "c0"}), stores(80, "x", 5, cursor)}},
		{"L8", "its TTL has expired", story{healed(3)}, story{stores(80, "x", 5, nil)}, story{stores(80, "x", 5, event.Keys{"timer/a": one})}},
		{"L8", "still streaming", story{healed(3)}, story{stores(80, "x", 5, answer("a", "cancelled"))}, story{stores(80, "x", 5, answer("a", "streaming"))}},
	} {
		t.Run(c.id+" "+c.want, func(t *testing.T) {
			s := &scenario.Scenario{Name: "story", Settle: time.Minute}
			for _, v := range judge(s, calm(), c.start, c.good) {
				if v.Count > 0 {
					t.Errorf("the correct events violate %s: %s", v.ID, v.Broken[0].Text)
				}
			}
			for _, v := range judge(s, calm(), c.start, c.bad) {
				if v.ID == c.id && (v.Count == 0 || !strings.Contains(v.Broken[0].Text, c.want)) {
					t.Errorf("got %d violations %+v, want one with %q", v.Count, v.Broken, c.want)
				}
			}
		})
	}
}
