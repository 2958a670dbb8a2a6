package keyuse

import (
	"context"
	"crypto/sha256"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"hawser/tests/testkit"
)

type listener = func(subject string, data []byte, reply func([]byte))

// memoryBus delivers each message before it returns.
type memoryBus struct {
	mu        sync.Mutex
	listeners map[*listener]string
}

func (b *memoryBus) Listen(subject, _ string, fn listener) (stop func(), err error) {
	b.listeners[&fn] = subject
	return func() { delete(b.listeners, &fn) }, nil
}

func (b *memoryBus) Tell(subject string, data []byte) error {
	_, _ = b.Ask(context.Background(), subject, data)
	return nil
}

func (b *memoryBus) Ask(_ context.Context, subject string, data []byte) (response []byte, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	err = errors.New("no response")
	for fn, own := range b.listeners {
		if own == subject {
			(*fn)(subject, data, func(data []byte) { response, err = data, nil })
		}
	}
	return response, err
}

// TestRecordsOutliveNodes restarts both nodes of a cluster, one after the other.
func TestRecordsOutliveNodes(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		bus := &memoryBus{listeners: map[*listener]string{}}
		start := func(node, peer string) (*Tracker, func()) {
			tracker := New(node, bus, func() []string { return []string{peer} })
			stop, _ := tracker.Listen()
			tracker.Collect(t.Context())
			return tracker, func() { tracker.Announce(); stop() }
		}
		key, began := sha256.Sum256([]byte("shop")), time.Now()
		a, stopA := start("a", "b")
		b, stopB := start("b", "a")
		b.Record(key)
		if unanswered := a.Collect(t.Context()); a.LastUse(key) == nil || unanswered != nil {
			t.Errorf("a use on the other node is missing; unanswered: %v", unanswered)
		}
		used := <-time.After(time.Hour)
		a.Record(key)
		stopA()
		if got := b.Collect(t.Context()); !slices.Equal(got, []string{"a"}) {
			t.Errorf("unanswered: got %v, want the stopped node", got)
		}
		start("a", "b")
		stopB()
		b, _ = start("b", "a")
		if got := b.LastUse(key); got == nil || !got.Equal(used) || !b.Since().Equal(began) {
			t.Errorf("got a use at %v in records since %v, want %v and %v", got, b.Since(), used, began)
		}
		if got := b.LastUse(sha256.Sum256([]byte("other"))); got != nil {
			t.Errorf("an unused key was used at %v", got)
		}
	})
}

func TestReportKeepsTheNewestKeysAndFitsInAMessage(t *testing.T) {
	const base, now = 1 << 63, 1_800_000_000
	all := uses{}
	for i := range maxKeys + 10 {
		all[base+uint64(i)] = now + int64(i)
	}
	all.trim()
	data, _ := collectCall.Response.Encode(report{now, all})
	if len(all) != maxKeys || all[base+9] != 0 || all[base+10] == 0 || len(data) > 1<<20 {
		t.Errorf("got %d keys in %d bytes", len(all), len(data))
	}
}
