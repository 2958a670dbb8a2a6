package actors

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	carriedv1 "hawser/proto/support/carried/v1"
)

var writeHandover = flag.Bool("write-handover", false, "write the golden file for the current HandoverVersion, if it does not exist")

// newSampleLineage returns a node whose connections use most of the handover format.
func newSampleLineage(t *testing.T) *lineage {
	l := newLineage(t, func() *world {
		w, _ := newRelabeledWorld(t)
		w.system.journal = new(fakeJournal)
		return w
	})
	l.w.broker.streams = map[string]*fakeStream{"kept": {epoch: "e"}}
	if err := l.w.system.SetRules([]Rule{{Pattern: ">", Subscribe: Allow, Presence: true}}); err != nil {
		t.Fatal(err)
	}
	slow, filtered := l.dial("ann expires=5s", "kept"), l.dial("bob")
	red := attend(2, "kept")
	red.GetSubscribe().Filter = redOnly
	filtered.exchange(red)
	filtered.say(rpcMessage(3, "shop.order", "1"))
	filtered.conn.Move(&clientv1.Move{Node: "n2", WithinMs: 1000})
	l.w.settle()
	l.attach(codec.JSON).say(connectMessage(1, "later", ""))
	pusher := l.attach(codec.Pusher)
	pusher.say(connectMessage(1, "", ""))
	pusher.subscribeWith("room", `{"user":"eve","publish":true}`)
	filtered.take()
	slow.allow(10)
	l.publish()
	l.w.system.Block("acme", "joe", l.w.clock.Now().Add(time.Hour))
	l.w.system.KickSession("acme", "gone")
	l.w.settle()
	return l
}

// TestHandoverGoldenFiles verifies that this release can take over from every earlier version of
// the format. A golden file must never change. Add one with -write-handover.
func TestHandoverGoldenFiles(t *testing.T) {
	for version := 1; version <= HandoverVersion; version++ {
		l, path := newSampleLineage(t), fmt.Sprintf("testdata/handover-v%d.bin", version)
		h := l.freeze()
		state, err := os.ReadFile(path)
		if err != nil && *writeHandover && version == HandoverVersion {
			state = l.export(h)
			err = os.WriteFile(path, state, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		l.replace(h)
		l.publish()
		l.load(state)
		slow, filtered, connecting, pusher := l.peers[0], l.peers[1], l.peers[2], l.peers[3]
		l.w.settle()
		slow.allow(math.MaxInt)
		slow.wants(keptFrame(1), keptFrame(2))
		wantPart(t, "RPC", filtered.got(), `{"id":3,"error":{"code":503`)
		l.w.auth.answer(ports.Identity{User: "kim"}, nil)
		wantPart(t, "connect", connecting.got(), `{"id":1,"connected"`)
		pusher.exchange(publishMessage(4, "room", "1"))
		wantPart(t, "permit", strings.Join(l.w.broker.published, ""), "room from eve")
		wantPart(t, "block", l.w.dial("joe").got(), "close forbidden")
		l.w.tick(5 * time.Second)
		wantPart(t, "expiry", slow.got(), "close token_expired")
		wantPart(t, "move", filtered.got(), "close moved")
		if strings.Contains(filtered.got(), "publication") {
			t.Errorf("the filter was lost: %s", filtered.got())
		}
	}
}

func TestImportRejectsUnknownState(t *testing.T) {
	w := newWorld(t, nil)
	newer, _ := proto.Marshal(&carriedv1.State{Version: HandoverVersion + 1})
	for _, state := range [][]byte{nil, []byte("not a state"), newer} {
		if _, err := w.system.Import(state); err == nil {
			t.Errorf("Import(%q) succeeded", state)
		}
	}
}

// sampleState returns the state of newSampleLineage, whose next process is ready to import it.
func sampleState(t *testing.T) (*lineage, *carriedv1.State) {
	l, state := newSampleLineage(t), new(carriedv1.State)
	h := l.freeze()
	if err := proto.Unmarshal(l.export(h), state); err != nil {
		t.Fatal(err)
	}
	l.replace(h)
	return l, state
}

func TestBadRecordClosesOnlyItsConnection(t *testing.T) {
	l, state := sampleState(t)
	good := len(state.Connections)
	damages := []func(*carriedv1.Connection){
		func(r *carriedv1.Connection) { r.Protocol = 200 },
		func(r *carriedv1.Connection) { r.Protocol = uint32(codec.CentrifugoProto) },
		func(r *carriedv1.Connection) { r.Session = nil },
		func(r *carriedv1.Connection) { r.Session.User = "root" },
		func(r *carriedv1.Connection) { r.Session.Phase = carriedv1.Session_PHASE_NEW },
		func(r *carriedv1.Connection) { r.Session.Subscriptions[0].Channel = "" },
		func(r *carriedv1.Connection) { r.Session.Subscriptions[0].Stage = 9 },
		func(r *carriedv1.Connection) {
			r.Session.Subscriptions[0].Filter = []*clientv1.Condition{{Tag: "a", Is: "like"}}
		},
		func(r *carriedv1.Connection) { r.Session.Subscriptions = slices.Repeat(r.Session.Subscriptions, 2) },
		func(r *carriedv1.Connection) { r.Outbox.Frames[0] = 99 },
		func(r *carriedv1.Connection) { r.Outbox.Offset = 9999 },
	}
	for i, damage := range damages {
		r := new(carriedv1.Connection)
		if err := proto.Unmarshal(state.Connections[0], r); err != nil {
			t.Fatal(err)
		}
		r.SessionId, r.Journal = fmt.Sprint("bad", i), fmt.Append(nil, 100+i)
		damage(r)
		encoded, _ := proto.Marshal(r)
		state.Connections = append(state.Connections, encoded)
	}
	state.Connections = append(state.Connections, []byte("not a record"))
	encoded, _ := proto.Marshal(state)
	im, err := l.w.system.Import(encoded)
	if err != nil {
		t.Fatal(err)
	}
	for i := range len(state.Connections) + 1 {
		if i == 1 {
			continue // this socket was lost
		}
		p := &peer{client: new(client)}
		if _, err := im.Attach(uint32(i), p.attachParams(l.w)); (err == nil) != (i < good) {
			t.Errorf("record %d: got the error %v", i, err)
		}
	}
	if _, err := im.Attach(0, l.peers[0].attachParams(l.w)); err == nil {
		t.Error("a record was loaded twice")
	}
	im.Finish()
	journal, r := l.w.system.journal.(*fakeJournal), l.w.recorder
	if r.closedBy(cause.Internal) != len(damages) || r.closedBy(cause.PeerLost) != 1 || len(journal.lines) != len(damages)+1 || !l.w.system.HasRecentSession("acme", "bad0") {
		t.Errorf("got the closes %v and the journal %q", r.closed, journal.lines)
	}
}

// TestDamagedRecordsDoNotPanic changes random bytes. The cleanup of the test checks for leaks.
func TestDamagedRecordsDoNotPanic(t *testing.T) {
	l, state := sampleState(t)
	r, intact := rand.New(rand.NewPCG(1, 36)), state.Connections
	state.Connections = nil
	for i := range 3000 {
		record := slices.Clone(intact[i%len(intact)])
		record[r.IntN(len(record))] = byte(r.IntN(256) >> r.IntN(8))
		state.Connections = append(state.Connections, record)
	}
	l.w.system.journal = nil // the records have the same handles
	encoded, _ := proto.Marshal(state)
	im, err := l.w.system.Import(encoded)
	if err != nil {
		t.Fatal(err)
	}
	for i := range state.Connections {
		_, _ = im.Attach(uint32(i), (&peer{client: new(client)}).attachParams(l.w)) // either result is acceptable
	}
	im.Finish()
	if l.w.tick(2 * time.Second); l.w.recorder.drops(ports.DropPanic) > 0 {
		t.Error("an actor has panicked")
	}
}
