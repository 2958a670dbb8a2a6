package webhook

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// TestSessionOfALostNode covers a client that reconnects after a node crash, before its old
// connection is recorded as closed. The late close record must not end the session.
func TestSessionOfALostNode(t *testing.T) {
	w, x := newWorld(), newTarget(t)
	w.write("node-1", opened("before", 1, 1, ""))
	w.begin(t, x.Receiver)
	w.write("node-1", opened("s", 2, 1, ""))
	w.write("node-2", opened("s", 1, 2, "node-1"))
	w.write("node-1", closed("before", 1, 1, 4420), closed("s", 2, 1, 4420))
	w.write("node-2", closed("s", 1, 2, 1000))
	x.await(t, 5)
	got, want := x.of("s"), []string{SessionOpened, SessionMoved, SessionReplaced, SessionClosed}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := x.of("before"), []string{SessionClosed}; !slices.Equal(got, want) {
		t.Errorf("of the session from before the webhook: got %q, want %q", got, want)
	}
}

// TestAbandonedConnectionAttempt covers a client that gave up on an attempt to resume its session,
// which the node recorded only after the client's next attempt. The session must stay open.
func TestAbandonedConnectionAttempt(t *testing.T) {
	open := func(conn uint64) *clusterv1.JournalRecord { return opened("s", conn, conn, "") }
	end := func(conn uint64) *clusterv1.JournalRecord { return closed("s", conn, conn, 1006) }
	abandon := func(conn uint64) *clusterv1.JournalRecord {
		r := end(conn)
		r.Unestablished = true
		return r
	}
	type records = []*clusterv1.JournalRecord
	for want, all := range map[string]records{
		"opened closed":                                 {open(1), abandon(1)},
		"opened opened replaced closed":                 {open(1), open(2), abandon(2), end(1)},
		"opened opened opened replaced replaced closed": {open(1), open(2), open(3), abandon(3), abandon(2), end(1)},
		"opened opened replaced opened closed replaced": {open(1), open(2), abandon(2), open(3), end(3), end(1)},
		"opened opened closed replaced":                 {open(1), open(2), end(2), end(1)},
	} {
		var kinds []string
		l, batch := newLedger(), &clusterv1.JournalBatch{Node: "node-1"}
		for _, r := range all {
			kinds = append(kinds, strings.TrimPrefix(l.add(batch, r), "session."))
		}
		if got := strings.Join(kinds, " "); got != want || len(l.sessions) > 0 {
			t.Errorf("got %q and %d remaining sessions, want %q and none", got, len(l.sessions), want)
		}
	}
}

// TestChannels verifies that a channel is occupied while any node has a subscriber, and is
// vacated when the last such node unsubscribes or crashes.
func TestChannels(t *testing.T) {
	c, number := newChannels([]string{"room.*"}), uint64(0)
	for _, step := range []struct {
		node  string
		holds []*clusterv1.JournalHold
		state clusterv1.JournalState
		want  string
	}{
		{"n1", []*clusterv1.JournalHold{{Tenant: "demo", Channel: "room.1"}, {Tenant: "demo", Channel: "news"}}, 1,
			"channel.occupied room.1"},
		{"n1", []*clusterv1.JournalHold{{Tenant: "demo", Channel: "room.1"}}, 1, ""},
		{"n2", []*clusterv1.JournalHold{{Tenant: "demo", Channel: "room.1"}}, 1, ""},
		{"n1", []*clusterv1.JournalHold{{Tenant: "demo", Channel: "room.1", Ended: true}}, 1, ""},
		{"n2", nil, clusterv1.JournalState_JOURNAL_STATE_FENCED, "channel.vacated room.1"},
		{"n2", nil, clusterv1.JournalState_JOURNAL_STATE_SEALED, ""},
	} {
		number++
		got := ""
		for _, change := range c.add(&clusterv1.JournalBatch{
			Node:        step.node,
			Incarnation: 1,
			Number:      number,
			Holds:       step.holds,
			State:       step.state,
		}) {
			got += change.kind + " " + change.channel
		}
		if got != step.want {
			t.Errorf("batch %d: got %q, want %q", number, got, step.want)
		}
	}
}

// TestAppClaims verifies that an event includes the backend-only claims from the journal
// record, and omits them if they are absent or invalid.
func TestAppClaims(t *testing.T) {
	for claims, want := range map[string]string{
		`{"role":"admin"}`: `"app_claims":{"role":"admin"}`,
		"":                 `"node":"n1"}`,
		"{broken":          `"node":"n1"}`,
	} {
		r := &clusterv1.JournalRecord{Tenant: "demo", Session: "s", AppClaims: []byte(claims)}
		e := newEvent(SessionOpened, &clusterv1.JournalBatch{Node: "n1"}, r, position{1, 0})
		if !strings.Contains(string(e.body), want) {
			t.Errorf("%q: got %s, want %s", claims, e.body, want)
		}
	}
}

// TestSign checks the signature against the example from the Standard Webhooks libraries.
func TestSign(t *testing.T) {
	secret, err := ParseSecret("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
	if err != nil {
		t.Fatal(err)
	}
	got := sign([][]byte{secret, make([]byte, 24)}, "msg_p5jXN8AQM9LWM0D4loKWxJek", time.Unix(1614265330, 0),
		[]byte(`{"test": 2432232314}`))
	first, _, _ := strings.Cut(got, " ")
	if first != "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=" || len(got) != 2*len(first)+1 {
		t.Errorf("got %q", got)
	}
}

// TestReload verifies that undelivered events go to the new URL when a receiver's URL
// changes.
func TestReload(t *testing.T) {
	w, x, next := newWorld(), newTarget(t), newTarget(t)
	n := w.begin(t, x.Receiver)
	w.write("node-1", opened("s", 1, 1, ""))
	x.await(t, 1)
	x.reply(func(w http.ResponseWriter, _ *http.Request, _ []message) bool {
		w.WriteHeader(http.StatusNotFound)
		return false
	})
	w.write("node-1", closed("s", 1, 1, 1000))
	await(t, "the old place refuses", func() bool { return n.Stats().Failed > 0 })
	n.Reload([]Receiver{next.Receiver})
	next.await(t, 1)
	if got, want := next.of("s"), []string{SessionClosed}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
