package actors

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"

	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/mergepatch"
	"hawser/proto/support/statemap"
)

// fakeStates is a ports.States that keeps the channels in memory and checks how it is called.
// Changes are visible to ChangesSince immediately, but are reported only by report.
type fakeStates struct {
	w *world

	mu         sync.Mutex
	epoch      int
	seq        uint64
	channels   map[string]*statemap.Map
	versions   map[string]map[string]string // the contents of each channel at each position; nil unless a test needs them
	watched    map[string]int
	entered    map[string]int
	unreported []*clientv1.State
	calls      []string // Enter, Leave and Update
	reads      int      // number of ChangesSince calls
	syncs      []func(error)
	hold       bool // Update does not complete until the test calls the functions in held
	held       []func()
}

var _ ports.States = (*fakeStates)(nil)

// newStateWorld returns a world in which the channels under "state." are state channels.
func newStateWorld(t testing.TB, change func(*Config)) (*world, *fakeStates) {
	f := &fakeStates{channels: map[string]*statemap.Map{}, watched: map[string]int{}, entered: map[string]int{}}
	t.Cleanup(func() { // runs after world.close
		if len(f.watched)+len(f.entered) > 0 {
			t.Errorf("still watched: %v; still entered: %v", f.watched, f.entered)
		}
		if pinned := f.w.system.statePinned.Load(); pinned != 0 {
			t.Errorf("%d bytes are still pinned", pinned)
		}
		for _, sh := range f.w.system.shards {
			if len(sh.cursors)+len(sh.stateReaders) > 0 {
				t.Errorf("%d cursors and %d readers remain", len(sh.cursors), len(sh.stateReaders))
			}
		}
	})
	f.w = newWorld(t, func(c *Config) {
		c.Rules = append([]Rule{{Pattern: "state.>", Class: channelrule.State, Subscribe: Allow, Publish: Allow}}, c.Rules...)
		if change != nil {
			change(c)
		}
	})
	f.w.system.topics.states = f
	return f.w, f
}

func (f *fakeStates) count(counts map[string]int, name string, by int) {
	if counts[name] += by; counts[name] < 0 {
		f.w.t.Errorf("%s was released more often than it was acquired", name)
	}
	if counts[name] == 0 {
		delete(counts, name)
	}
}

func (f *fakeStates) Watch(_, channel string, ready func(error)) {
	f.mu.Lock()
	f.count(f.watched, channel, 1)
	f.mu.Unlock()
	ready(nil)
}

func (f *fakeStates) Unwatch(_, channel string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count(f.watched, channel, -1)
}

func (f *fakeStates) Enter(_, channel, session string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count(f.entered, channel+" "+session, 1)
	f.calls = append(f.calls, "enter "+channel)
}

func (f *fakeStates) Leave(_, channel, session string, forGood bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count(f.entered, channel+" "+session, -1)
	f.calls = append(f.calls, fmt.Sprint("leave ", channel, " ", forGood))
}

func (f *fakeStates) Sync(_, _ string, done func(error)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.syncs = append(f.syncs, done)
}

// finishSyncs completes the pending Sync calls.
func (f *fakeStates) finishSyncs(err error) {
	f.mu.Lock()
	syncs := f.syncs
	f.syncs = nil
	f.mu.Unlock()
	for _, done := range syncs {
		done(err)
	}
}

func (f *fakeStates) mapOf(channel string) *statemap.Map {
	if f.channels[channel] == nil {
		f.channels[channel] = statemap.New(nil)
	}
	return f.channels[channel]
}

func (f *fakeStates) message(channel string) *clientv1.State {
	return &clientv1.State{Channel: channel, Incarnation: fmt.Sprint("e", f.epoch), Seq: f.mapOf(channel).Version()}
}

func (f *fakeStates) ChangesSince(_, channel string, since *clientv1.Position) *clientv1.State {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reads++; f.watched[channel] == 0 {
		f.w.t.Errorf("ChangesSince(%s) without Watch", channel)
	}
	m, known := f.message(channel), false
	if since.GetIncarnation() == m.Incarnation {
		m.Ops, known = f.mapOf(channel).ChangesSince(since.Seq)
	}
	if !known {
		m.Ops, m.Snapshot = f.mapOf(channel).Read(nil), true
	}
	return m
}

func (f *fakeStates) Update(_ string, u *clientv1.Update, session, user string, cancelOnly bool, done func(*clientv1.Position, error)) {
	p, err := f.store(u, statemap.Writer{Session: session, User: user, CancelOnly: cancelOnly})
	f.mu.Lock()
	f.calls = append(f.calls, fmt.Sprint("update ", u.Channel, " ", user, " ", cancelOnly))
	hold := f.hold
	if hold {
		f.held = append(f.held, func() { done(p, err) })
	}
	f.mu.Unlock()
	if !hold {
		done(p, err)
	}
}

func (f *fakeStates) store(u *clientv1.Update, w statemap.Writer) (*clientv1.Position, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	state := f.mapOf(u.Channel)
	plan := state.Plan(statemap.Options{NowMs: 1, LeaseMs: 1, MaxBytes: 2 << 20})
	if err := plan.Add(u, w); err != nil {
		return nil, err
	}
	f.seq++
	ops, _ := state.Apply(f.seq, plan.Changes())
	m := f.message(u.Channel)
	if m.Ops = ops; len(ops) > 0 {
		f.recordChange(m)
	}
	return positionAfter(m).proto(), nil
}

func (f *fakeStates) recordChange(m *clientv1.State) {
	if f.watched[m.Channel] > 0 {
		f.unreported = append(f.unreported, m)
	}
	if f.versions != nil {
		f.versions[fmt.Sprint(m.Channel, positionAfter(m))] = f.contents(m.Channel)
	}
}

// contents returns the values of a channel by key. The caller must hold f.mu.
func (f *fakeStates) contents(channel string) map[string]string {
	all := map[string]string{}
	for _, op := range f.mapOf(channel).Read(nil) {
		all[op.Key] = string(op.Data)
	}
	return all
}

// newEpoch empties every channel, as if the store had been lost.
func (f *fakeStates) newEpoch(channels []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.epoch, f.seq = f.epoch+1, 0
	clear(f.channels)
	for _, channel := range channels {
		m := f.message(channel)
		m.Snapshot = true
		f.recordChange(m)
	}
}

// report passes up to n stored changes to the System.
func (f *fakeStates) report(n int) {
	f.mu.Lock()
	changes := f.unreported[:min(n, len(f.unreported))]
	f.unreported = f.unreported[len(changes):]
	f.mu.Unlock()
	for _, m := range changes {
		f.w.system.StateChanged("acme", m)
	}
}

// write stores and reports an update from a backend.
func (f *fakeStates) write(channel string, ops ...*clientv1.Operation) {
	f.w.t.Helper()
	if _, err := f.store(&clientv1.Update{Channel: channel, Ops: ops}, statemap.Writer{}); err != nil {
		f.w.t.Fatal(err)
	}
	f.report(1 << 30)
}

// fill stores the given number of keys, whose values have about the given size.
func (f *fakeStates) fill(channel string, keys, bytes int) {
	ops := make([]*clientv1.Operation, keys)
	for i := range ops {
		ops[i] = setOp(fmt.Sprint("k", i), `"`+strings.Repeat("x", bytes)+`"`)
	}
	f.write(channel, ops...)
}

func (f *fakeStates) takeCalls() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	calls := strings.Join(f.calls, "; ")
	f.calls = nil
	return calls
}

func setOp(key, data string) *clientv1.Operation {
	return &clientv1.Operation{Op: "set", Key: key, Data: []byte(data)}
}

func updateMessage(id uint32, channel string, ops ...*clientv1.Operation) *clientv1.ClientMessage {
	return &clientv1.ClientMessage{Id: id, Body: &clientv1.ClientMessage_Update{Update: &clientv1.Update{Channel: channel, Ops: ops}}}
}

// replica is a client's copy of a state channel. It fails the test if the server breaks a rule
// of the protocol.
type replica struct {
	values   map[string]string
	at       statePosition
	parts    []*clientv1.State
	active   bool // between "subscribed" and "unsubscribed"
	first    bool // the subscription's first message has not arrived yet
	messages int
}

// replicas holds a client's copies by channel.
type replicas map[string]*replica

// read applies the frames that c has received.
func (all replicas) read(c *client, f *fakeStates) {
	t := c.w.t
	t.Helper()
	for _, frame := range c.take() {
		decoded, err := codec.DecodeServer(codec.JSON, []byte(strings.TrimLeft(frame, "ZP")))
		if err != nil {
			continue // a control frame
		}
		switch m := decoded[0]; {
		case m.GetDisconnect() != nil:
			t.Fatalf("the client was disconnected: %s", frame)
		case m.GetSubscribed().GetState():
			channel := m.GetSubscribed().Channel
			if all[channel] == nil {
				all[channel] = &replica{values: map[string]string{}}
			}
			all[channel].active, all[channel].first, all[channel].parts = true, true, nil
		case m.GetUnsubscribed() != nil && all[m.GetUnsubscribed().Channel] != nil:
			all[m.GetUnsubscribed().Channel].active = false
		case m.GetState() != nil:
			if err := all[m.GetState().Channel].add(m.GetState(), f); err != nil {
				t.Fatalf("%v: %.200s", err, frame)
			}
		}
	}
}

func (r *replica) add(m *clientv1.State, f *fakeStates) error {
	switch {
	case r == nil || !r.active:
		return fmt.Errorf("state without a subscription")
	case len(r.parts) > 0 && (m.Snapshot || m.Incarnation != ""):
		return fmt.Errorf("a message started in the middle of another")
	}
	if r.parts = append(r.parts, m); m.More {
		return nil
	}
	head, parts := r.parts[0], r.parts
	switch {
	case head.Snapshot:
		r.values, r.at.epoch = map[string]string{}, head.Incarnation
	case r.first && head.Incarnation == "", head.Incarnation != "" && head.Incarnation != r.at.epoch:
		return fmt.Errorf("the message lacks the client's epoch %q", r.at.epoch)
	case m.Seq < r.at.seq || m.Seq == r.at.seq && !r.first:
		return fmt.Errorf("the client is already at %d", r.at.seq)
	}
	for _, part := range parts {
		for _, op := range part.Ops {
			r.apply(op)
		}
	}
	r.at.seq, r.parts, r.first = m.Seq, nil, false
	r.messages++
	f.mu.Lock()
	defer f.mu.Unlock()
	if want := f.versions[fmt.Sprint(m.Channel, r.at)]; f.versions != nil && !maps.Equal(r.values, want) {
		return fmt.Errorf("the client's %d keys differ from the %d keys at %v", len(r.values), len(want), r.at)
	}
	return nil
}

func (r *replica) apply(op *clientv1.Operation) {
	switch op.Op {
	case "set":
		r.values[op.Key] = string(op.Data)
	case "patch":
		data, _ := mergepatch.Apply([]byte(r.values[op.Key]), op.Data) // a failure shows in the comparison of the values
		r.values[op.Key] = string(data)
	case "append":
		var text string
		_ = json.Unmarshal([]byte(r.values[op.Key]), &text) // the key may not exist yet
		data, _ := json.Marshal(text + op.Text)
		r.values[op.Key] = string(data)
	case "delete":
		delete(r.values, op.Key)
	}
}

// isCurrent reports whether the copy of the channel equals the stored state.
func (all replicas) isCurrent(channel string, f *fakeStates) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := all[channel]
	return r != nil && !r.first && r.at == positionAfter(f.message(channel)) && maps.Equal(r.values, f.contents(channel))
}
