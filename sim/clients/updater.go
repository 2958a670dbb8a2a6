package clients

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"hawser/edge/client"
	"hawser/proto/support/ticks"
	"hawser/sim/event"
)

// updater makes random updates to state channels, one at a time. The successive clients of a
// slot use the same updater, so the IDs of its updates are unique.
type updater struct {
	random *rand.Rand
	sent   int     // number of updates so far
	trails []trail // indexed by channel number
}

// trail identifies the keys that record an updater's recent updates to one channel. See
// event.TrailPrefix.
type trail struct {
	key, previous string
	until         time.Time // when the next key is started
}

const (
	// trailLife is how long an updater appends to the same key. It is below the default lease,
	// after which the server cancels an idle key.
	trailLife    = 15 * time.Second
	updateWithin = 10 * time.Second
	timerTTL     = 3 * time.Second
	sharedItems  = 6 // number of keys that all clients set and delete
)

// run updates the states of v until ctx is done or updates are stopped.
func (u *updater) run(ctx context.Context, v *sdkClient) {
	for ticks.Sleep(ctx, time.Duration(u.random.ExpFloat64()/v.crowd.Update*float64(time.Second))) && !v.cfg.updatesStopped.Load() {
		u.update(ctx, v, u.random.IntN(len(u.trails)))
	}
}

// update sends one update and records its outcome. It does not retry.
func (u *updater) update(ctx context.Context, v *sdkClient, channel int) {
	u.sent++
	state, t, id := v.watcher.states[channel], &u.trails[channel], fmt.Sprintf("%s-u%d", v.name, u.sent)
	entries, at := state.Snapshot()
	ops, counter := u.chooseOperations(v, id, entries)
	effects := t.extend(v.name, id, entries)
	effects.Counter = counter
	ops = append(ops, client.Append(effects.Key, effects.Text))
	for _, key := range effects.Deletes {
		ops = append(ops, client.Delete(key))
	}

	e := event.Event{Kind: event.UpdateSent, Channel: v.fullName(state.Channel()), ID: id, Text: event.Encode(effects)}
	v.recordEvent(e)
	ctx, cancel := context.WithTimeout(ctx, updateWithin)
	defer cancel()
	var err error
	if counter > 0 {
		at, err = state.UpdateIf(ctx, at, ops...)
	} else {
		at, err = state.Update(ctx, ops...)
	}
	if e = outcomeOf(e, at, err); e.Code == http.StatusGone {
		t.until = time.Time{} // the server has cancelled the trail
	}
	v.recordEvent(e)
}

// extend returns the append of an update's ID to the trail, and the deletion of the writer's
// keys that precede the last two.
func (t *trail) extend(writer, id string, entries map[string]client.Entry) event.Update {
	if now := time.Now(); now.After(t.until) {
		*t = trail{key: event.TrailPrefix + id, previous: t.key, until: now.Add(trailLife)}
	}
	effects := event.Update{Key: t.key, Text: id + " "}
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		if strings.HasPrefix(key, event.TrailPrefix+writer+"-") && key != t.key && key != t.previous {
			effects.Deletes = append(effects.Deletes, key)
		}
	}
	return effects
}

// chooseOperations returns random operations that fit the given entries. If the operations
// increment the counter, it also returns the new value, and the update must be conditional.
func (u *updater) chooseOperations(v *sdkClient, id string, entries map[string]client.Entry) (ops []client.Operation, counter int) {
	value, item := fmt.Appendf(nil, "%q", id), fmt.Sprint("item/", u.random.IntN(sharedItems))
	session := v.sdk.Session().ID
	cursor := "cursor/" + session
	_, hasCursor := entries[cursor]
	_, hasItem := entries[item]
	switch choice := u.random.IntN(10); {
	case choice == 0 || !hasCursor && choice < 5:
		ops = append(ops, client.Set(cursor, value).Ephemeral())
	case choice <= 2:
		_ = entries[event.CounterKey].Decode(&counter) // a missing counter is 0
		counter++
		ops = append(ops, client.Set(event.CounterKey, fmt.Append(nil, counter)))
	case choice == 3:
		ops = append(ops, client.Set(event.LeftKey, value), client.Set(event.RightKey, value))
	case choice == 4:
		ops = append(ops, client.Set(event.TimerPrefix+v.name, value).TTL(timerTTL))
	case choice == 5:
		for _, key := range slices.Sorted(maps.Keys(entries)) {
			if strings.HasPrefix(key, event.AnswerPrefix) && entries[key].Status == client.StatusStreaming && u.random.IntN(4) == 0 {
				ops = append(ops, client.Cancel(key))
			}
		}
	case choice == 6:
		ops = append(ops, client.Delete(item))
	case choice == 7 || !hasItem:
		ops = append(ops, client.Set(item, fmt.Appendf(nil, `{"set":%s}`, value)))
	default:
		ops = append(ops, client.Patch(item, fmt.Appendf(nil, `{"fields":{"f%d":%s,"f%d":null}}`, u.random.IntN(2), value, 2+u.random.IntN(2))),
			client.Patch(item, fmt.Appendf(nil, `{"fields":{"f%d":%d}}`, u.random.IntN(4), u.sent)))
	}
	return ops, counter
}

// outcomeOf returns the event for the result of the update that sent describes.
func outcomeOf(sent event.Event, at client.Position, err error) event.Event {
	e := event.Event{Kind: event.UpdateConfirmed, Client: sent.Client, Channel: sent.Channel, ID: sent.ID}
	if err == nil {
		e.Epoch, e.Seq = at.Incarnation, at.Seq
		return e
	}
	e.Kind, e.Text = event.UpdateFailed, err.Error()
	if rejection := new(client.Error); errors.As(err, &rejection) {
		e.Code, e.OK = int(rejection.Code), rejection.Code < http.StatusInternalServerError
	}
	return e
}
