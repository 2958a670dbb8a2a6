package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"hawser/edge/client"
	"hawser/sim/event"
)

// watcher holds a client's copies of state channels. Its fields do not change after
// sdkClient.watch has returned.
type watcher struct {
	states  []*client.SharedState // indexed by channel number
	stop    context.CancelFunc    // nil if the client does not watch state channels
	running sync.WaitGroup        // tracks recordChanges and the updater
}

// watch subscribes the client to its state channels, and starts u unless it is nil.
func (v *sdkClient) watch(ctx context.Context, u *updater) error {
	if v.crowd.State == 0 {
		return nil
	}
	w := &v.watcher
	var life context.Context
	life, w.stop = context.WithCancel(context.Background())
	for i := range v.crowd.State {
		state, err := v.sdk.Watch(ctx, stateChannel(i))
		if err != nil {
			return fmt.Errorf("%s: watch %s: %w", v.name, stateChannel(i), err)
		}
		w.states = append(w.states, state)
		w.running.Go(func() { v.recordChanges(life, state) })
	}
	if u != nil {
		w.running.Go(func() { u.run(life, v) })
	}
	return nil
}

// close stops the goroutines. The copies keep following their channels.
func (w *watcher) close() {
	if w.stop != nil {
		w.stop()
	}
	w.running.Wait()
}

// recordChanges records the changes of a state until ctx is done or the subscription ends.
func (v *sdkClient) recordChanges(ctx context.Context, state *client.SharedState) {
	whole := true
	for change, err := range state.Changes(ctx) {
		switch {
		case err == nil:
			v.recordEvent(v.keysEvent(state, change, whole))
			whole = false
		case ctx.Err() == nil:
			v.recordEvent(event.Event{Kind: event.Note, Channel: v.fullName(state.Channel()), Text: "the subscription ended: " + err.Error()})
		}
	}
}

// keysEvent converts a change to an event. If whole is true, the change contains all keys.
func (v *sdkClient) keysEvent(state *client.SharedState, change client.Change, whole bool) event.Event {
	keys := make(event.Keys, len(change.Entries)+len(change.Deleted))
	for key, e := range change.Entries {
		if e.Status == "" {
			keys[key] = &event.Entry{Value: canonicalJSON(e.Data()), Session: e.Session}
		} else {
			keys[key] = &event.Entry{Value: e.Text(), Status: string(e.Status), Session: e.Session}
		}
	}
	for _, key := range change.Deleted {
		keys[key] = nil
	}
	return event.Event{Kind: event.KeysSeen, Client: v.name, Channel: v.fullName(state.Channel()), OK: whole,
		Epoch: change.Position.Incarnation, Seq: change.Position.Seq, Text: event.Encode(keys)}
}

// canonicalJSON sorts the members of objects and removes white space. Invalid JSON is
// returned unchanged, so that it differs from the correct value.
func canonicalJSON(data []byte) string {
	var value any
	if json.Unmarshal(data, &value) != nil {
		return string(data)
	}
	text, _ := json.Marshal(value) // cannot fail for a decoded value
	return string(text)
}
