package embedded

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/tests/testkit"
)

// A rollupStream is a state stream with small blocks, which only the test compacts.
type rollupStream struct {
	t      *testing.T
	server *Server
	js     jetstream.JetStream
}

// put replaces the messages of a subject, as a snapshot or a purge does, and returns the new sequence number.
func (s rollupStream) put(name string, size int) uint64 {
	return must(s.js.PublishMsg(testkit.Context(s.t), &nats.Msg{
		Subject: poweredStream + "." + name,
		Header:  nats.Header{jetstream.MsgRollup: {jetstream.MsgRollupSubject}},
		Data:    make([]byte, size),
	})).Sequence
}

// fillUntil writes dead records until the given block has the only message of the busy subject.
func (s rollupStream) fillUntil(block int) {
	path := filepath.Join(s.server.store.streamBlocksDir(poweredStream), fmt.Sprint(block, blockSuffix))
	for isLast := false; !isLast; s.put("busy", 2000) {
		_, err := os.Stat(path)
		isLast = err == nil
	}
}

// compact runs the server's periodic sync, and waits for its end.
func (s rollupStream) compact() {
	files := findFileStore(s.server.server.GlobalAccount(), poweredStream)
	func() {
		defer readLock(files.store, "mu")() // the sync cannot proceed without the write lock
		(*fieldOf[*time.Timer](files.store, "syncTmr")).Reset(0)
		testkit.Eventually(s.t, "the sync is visible", files.isSyncing)
	}()
	testkit.Eventually(s.t, "the sync has ended", func() bool { return !files.isSyncing() })
}

// putAlone writes the only message of the second block, which also has tombstones for the first.
func (s rollupStream) putAlone(name string) (seq uint64) {
	putMiddle := func() {
		for i := range 20 {
			s.put(fmt.Sprint("middle", i), 0)
		}
	}
	s.put("first", 0)
	putMiddle()
	s.put("last", 20_000) // keeps the first block from being compacted
	s.fillUntil(2)
	putMiddle()
	seq = s.put(name, 0)
	s.fillUntil(3)
	putMiddle()
	return seq
}

// TestRolledUpMessageReturns observes the faults of nats-server by which a removed message returns when the index is
// rebuilt. If a later version fixes one, correct INTERNALS.md.
func TestRolledUpMessageReturns(t *testing.T) {
	keepsEmptiedBlock := server.VERSION == "2.15.3"
	for _, c := range []struct {
		name    string
		remove  func(s rollupStream) (seq uint64)
		returns bool
	}{
		{"emptied block", func(s rollupStream) uint64 {
			seq := s.putAlone("secret")
			s.put("secret", 0)
			return seq
		}, keepsEmptiedBlock},
		{"emptied block after a compaction", func(s rollupStream) uint64 {
			seq := s.putAlone("secret")
			s.put("secret", 0)
			s.compact()
			return seq
		}, false},
		{"emptied block that compactions skip", func(s rollupStream) uint64 {
			seq := s.putAlone("secret")
			s.compact()
			s.compact() // gains nothing, so the server sets noCompact
			s.put("secret", 0)
			s.compact()
			return seq
		}, keepsEmptiedBlock},
		{"start of a block after a compaction", func(s rollupStream) uint64 {
			seq := s.put("secret", 0)
			s.put("quiet", 20_000) // keeps the first block from being compacted
			s.fillUntil(2)
			s.put("secret", 0)
			s.fillUntil(3)
			s.compact()
			return seq
		}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			options := standaloneOptions(t)
			e, js := startWithClient(t, options)
			must(js.CreateStream(t.Context(), blockedConfig(true, 1)))
			seq := c.remove(rollupStream{t, e, js})
			isStored := func() bool {
				_, err := must(js.Stream(t.Context(), poweredStream)).GetMsg(t.Context(), seq)
				if err != nil && !errors.Is(err, jetstream.ErrMsgNotFound) {
					t.Fatal(err)
				}
				return err == nil
			}
			if isStored() {
				t.Fatalf("the rollup has not removed message %d", seq)
			}
			e.Close()
			e.discardIndexes(indexFiles) // a crash leaves an outdated index, which the server ignores
			_, js = startWithClient(t, options)
			if got := isStored(); got != c.returns {
				t.Errorf("message %d has returned: got %v, want %v", seq, got, c.returns)
			}
		})
	}
}

// TestDisplacedMessageReturns observes that a rebuilt index has the displaced messages that fit into a raised limit.
func TestDisplacedMessageReturns(t *testing.T) {
	const limit, published = 2, 4
	for later, want := range map[int64]uint64{limit: limit, 10 * limit: published} {
		t.Run(fmt.Sprint(later), func(t *testing.T) {
			options, config := standaloneOptions(t), blockedConfig(false, 1)
			e, js := startWithClient(t, options)
			config.MaxMsgsPerSubject = limit
			must(js.CreateStream(t.Context(), config))
			for range published {
				must(js.Publish(t.Context(), poweredStream+".a", nil))
			}
			config.MaxMsgsPerSubject = later
			must(js.UpdateStream(t.Context(), config))
			e.Close()
			e.discardIndexes(indexFiles)
			_, js = startWithClient(t, options)
			if got := must(js.Stream(t.Context(), poweredStream)).CachedInfo().State.Msgs; got != want {
				t.Errorf("got %d messages, want %d", got, want)
			}
		})
	}
}
