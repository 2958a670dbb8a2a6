package clients

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/history"
	"hawser/edge/client"
	statev1 "hawser/proto/support/statemap/v1"
	"hawser/proto/support/ticks"
	"hawser/sim/event"
)

// This file reads state channels from JetStream. It interprets the records without the
// nodes' code, so that a bug in that code cannot affect both sides of a comparison.

// stateSubjects matches the subjects on which the records of state channels are stored.
const stateSubjects = "_hw.state.>"

// agreeWithin is how long recordFinalKeys waits for changes that are still in transit.
const agreeWithin = 5 * time.Second

// recordFinalKeys records every client's copy of each state channel, followed by the stored
// keys. A key may expire between the two, so it retries while their positions differ.
func (u *Users) recordFinalKeys(ctx context.Context) {
	targets := stateTargets(u.cfg.Scenario)
	if len(targets) == 0 {
		return
	}
	nc, err := u.cfg.NATS(stateHome(u.cfg.Scenario), "reader")
	if err != nil {
		u.cfg.RecordEvent(event.Event{Kind: event.Note, Text: "the state channels could not be read: " + err.Error()})
		return
	}
	defer nc.Close()
	for _, p := range u.slots {
		if p.now != nil {
			p.now.watcher.close()
		}
	}
	deadline := time.Now().Add(agreeWithin)
	for _, to := range targets {
		for {
			copies, stored := u.currentCopies(to), readStored(ctx, nc, to)
			differs := func(e event.Event) bool { return e.Epoch != stored.Epoch || e.Seq != stored.Seq }
			if (!stored.OK || slices.ContainsFunc(copies, differs)) && time.Now().Before(deadline) && ticks.Sleep(ctx, retryInterval) {
				continue
			}
			for _, e := range append(copies, stored) {
				u.cfg.RecordEvent(e)
			}
			break
		}
	}
}

// currentCopies returns an event with all keys for each client that watches a channel.
func (u *Users) currentCopies(of Target) (copies []event.Event) {
	for _, p := range u.slots {
		if p.now == nil {
			continue
		}
		for _, state := range p.now.watcher.states {
			if p.now.fullName(state.Channel()) == of.FullName() {
				entries, at := state.Snapshot()
				copies = append(copies, p.now.keysEvent(state, client.Change{Entries: entries, Position: at}, true))
			}
		}
	}
	return copies
}

// readStored returns the KeysStored event for a channel.
func readStored(ctx context.Context, nc *nats.Conn, to Target) event.Event {
	s := storedState{keys: event.Keys{}}
	if err := s.read(ctx, nc, to); err != nil {
		return event.Event{Kind: event.KeysStored, Channel: to.FullName(), Text: err.Error()}
	}
	return event.Event{Kind: event.KeysStored, Channel: to.FullName(), OK: true, Epoch: s.epoch, Seq: s.version, Text: event.Encode(s.keys)}
}

// storedState is the result of applying the records of one channel.
type storedState struct {
	keys    event.Keys
	epoch   string
	version uint64 // sequence number of the last record that is visible to clients
	last    uint64 // sequence number of the last record
}

// read applies all records of a channel. It uses a request that only the stream's leader answers.
func (s *storedState) read(ctx context.Context, nc *nats.Conn, to Target) error {
	info, err := findStateStream(ctx, nc)
	if err != nil {
		return fmt.Errorf("find the stream: %w", err)
	}
	s.epoch = history.Epoch(info)
	subject := strings.TrimSuffix(info.Config.Subjects[0], ">") + to.Tenant + "." + to.Channel
	for {
		var response struct {
			Message struct {
				Seq  uint64
				Data []byte
			}
			Error *jetstream.APIError
		}
		switch err := requestJSON(ctx, nc, "$JS.API.STREAM.MSG.GET."+info.Config.Name, map[string]any{"next_by_subj": subject, "seq": s.last + 1}, &response); {
		case err != nil:
			return err
		case response.Error != nil && response.Error.ErrorCode == jetstream.JSErrCodeMessageNotFound:
			return nil
		case response.Error != nil:
			return response.Error
		}
		if err := s.applyRecord(response.Message.Seq, response.Message.Data); err != nil {
			return fmt.Errorf("record %d: %w", response.Message.Seq, err)
		}
	}
}

// findStateStream returns the stream of the simulator's only state rule.
func findStateStream(ctx context.Context, nc *nats.Conn) (*jetstream.StreamInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, ackWithin)
	defer cancel()
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, err
	}
	name, err := js.StreamNameBySubject(ctx, stateSubjects)
	if err != nil {
		return nil, err
	}
	stream, err := js.Stream(ctx, name)
	if err != nil {
		return nil, err
	}
	return stream.CachedInfo(), nil
}

func (s *storedState) applyRecord(seq uint64, data []byte) error {
	r := new(statev1.Record)
	if err := proto.Unmarshal(data, r); err != nil {
		return err
	}
	if r.Snapshot != nil {
		s.keys, s.version = event.Keys{}, r.Snapshot.Version
	} else if s.last == 0 || r.PreviousSeq != s.last {
		return fmt.Errorf("it was written after record %d, but follows record %d", r.PreviousSeq, s.last)
	}
	if r.Purge || slices.ContainsFunc(r.Changes, func(c *statev1.Change) bool { return c.Kind != statev1.Change_KIND_RENEW }) {
		s.version = seq
	}
	s.last = seq
	for _, c := range slices.Concat(r.Snapshot.GetEntries(), r.Changes) {
		if err := s.applyChange(c); err != nil {
			return fmt.Errorf("%v of key %q: %w", c.Kind, c.Key, err)
		}
	}
	return nil
}

var statusNames = map[statev1.Change_Status]client.Status{statev1.Change_STATUS_STREAMING: client.StatusStreaming,
	statev1.Change_STATUS_DONE: client.StatusDone, statev1.Change_STATUS_CANCELLED: client.StatusCancelled}

func (s *storedState) applyChange(c *statev1.Change) error {
	e, status := s.keys[c.Key], string(statusNames[c.Status])
	switch {
	case c.Kind == statev1.Change_KIND_PROGRESS: // it changes no key
	case c.Kind == statev1.Change_KIND_SET && status == "":
		s.keys[c.Key] = &event.Entry{Value: canonicalJSON(c.Data), Session: c.Session}
	case c.Kind == statev1.Change_KIND_SET || c.Kind == statev1.Change_KIND_APPEND && e == nil:
		s.keys[c.Key] = &event.Entry{Value: string(c.Data), Status: status}
	case e == nil:
		return errors.New("the key does not exist")
	case c.Kind == statev1.Change_KIND_DELETE:
		delete(s.keys, c.Key)
	case c.Kind == statev1.Change_KIND_APPEND || c.Kind == statev1.Change_KIND_END:
		e.Value, e.Status = e.Value+string(c.Data), status
	case c.Kind == statev1.Change_KIND_PATCH:
		var target, patch any
		if err := errors.Join(json.Unmarshal([]byte(e.Value), &target), json.Unmarshal(c.Data, &patch)); err != nil {
			return err
		}
		text, err := json.Marshal(mergePatch(target, patch))
		e.Value = string(text)
		return err
	}
	return nil
}

// mergePatch implements RFC 7396 for decoded JSON values. It may modify target.
func mergePatch(target, patch any) any {
	members, ok := patch.(map[string]any)
	if !ok {
		return patch
	}
	result, ok := target.(map[string]any)
	if !ok {
		result = map[string]any{}
	}
	for name, value := range members {
		if value == nil {
			delete(result, name)
		} else {
			result[name] = mergePatch(result[name], value)
		}
	}
	return result
}
