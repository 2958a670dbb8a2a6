package embedded

import (
	"maps"
	"math"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/embedded/private"
	"hawser/cluster/fabric/streams"
)

// This file reads the store of a stream inside the process. See INTERNALS.md.

// A Replica is a server's copy of a stream. Two values are equal while the server uses the same store.
type Replica struct {
	account *server.Account
	name    string
	stream  private.Stream
	store   server.StreamStore
}

// ReplicasOf returns a server's replicas of the history streams that republish on the given subject, by name.
func ReplicasOf(s *server.Server, live string) map[string]Replica {
	all := listReplicas(s)
	maps.DeleteFunc(all, func(_ string, r Replica) bool { return !r.isHistory(live) })
	return all
}

// InspectReplica returns the store and the Raft group of a server's replica, which must exist. Only tests may call it.
func InspectReplica(s *server.Server, stream string) (server.StreamStore, server.RaftNode) {
	r := listReplicas(s)[stream]
	return r.store, r.group()
}

func listReplicas(s *server.Server) map[string]Replica {
	all, account := map[string]Replica{}, s.GlobalAccount()
	for name, stream := range listStreams(account) {
		if r := (Replica{account, name, stream, stream.Store()}); r.store != nil {
			all[name] = r
		}
	}
	return all
}

func listStreams(a *server.Account) map[string]private.Stream {
	jetStream := jetStreamOf(a)
	if jetStream == nil {
		return nil
	}
	defer lockForReading(jetStream, private.JetStreamLock)()
	all := map[string]private.Stream{}
	for name, stream := range private.JetStreamStreams.Of(jetStream).Entries() {
		all[name] = stream.Pointer().(private.Stream)
	}
	return all
}

// config returns the stream's configuration, whose maps and pointers must not be modified.
func (r Replica) config() server.StreamConfig {
	defer lockForReading(r.stream, private.StreamConfigLock)()
	return *private.StreamConfig.Of(r.stream)
}

// isHistory requires that nobody can delete messages, because a reader of the new messages would not notice.
func (r Replica) isHistory(live string) bool {
	cfg := r.config()
	return cfg.RePublish != nil && cfg.RePublish.Destination == live && cfg.DenyDelete && cfg.DenyPurge
}

// group returns the replica's Raft group, or nil if the stream has one replica.
func (r Replica) group() server.RaftNode {
	defer lockForReading(r.stream, private.StreamLock)()
	return *private.StreamGroup.Of(r.stream)
}

// isOpen reports whether the server still uses the replica. It removes a stream from its account before it stops the store.
func (r Replica) isOpen() bool { return findStream(r.account, r.name) == r.stream }

// IsServing reports whether the replica is open, and its Raft log has every entry that it has yet to apply. If the log
// starts later, the server is copying the leader's messages, and has already removed those that the leader lacks.
func (r Replica) IsServing() bool {
	if group := r.group(); group != nil {
		index, _, applied := group.Progress()
		if entries, _ := group.Size(); applied+entries < index {
			return false
		}
	}
	return r.isOpen()
}

func (r Replica) state() (state server.StreamState) {
	r.store.FastState(&state)
	return state
}

// Bounds implements ends.Store.
func (r Replica) Bounds() (first, last uint64, lastNanos int64) {
	state := r.state()
	return state.FirstSeq, state.LastSeq, state.LastTime.UnixNano()
}

// DroppedUntil implements ends.Store.
func (r Replica) DroppedUntil() (nanos int64) {
	switch cfg := r.config(); {
	case !streams.HasRoom(r.state().Bytes, cfg.MaxBytes):
		return math.MaxInt64
	case cfg.MaxAge > 0:
		return time.Now().Add(-cfg.MaxAge).UnixNano()
	}
	return 0
}

// Limit implements ends.Store.
func (r Replica) Limit() int {
	if limit := r.config().MaxMsgsPer; limit > 0 {
		return int(limit)
	}
	return math.MaxInt
}

// losses counts the messages that the server has found missing from its files.
type losses struct {
	all int
	// retained omits those that limits had already removed. The server also reports the messages of a block that it has
	// removed as a whole during a read (see purgeMsgBlock).
	retained int
	// isTruncated is true if the server has only cut off files without an index, and therefore cannot name the messages.
	isTruncated bool
}

func (r Replica) reportedLosses() losses {
	if r.store.Type() != server.FileStorage {
		return losses{}
	}
	for {
		first := r.state().FirstSeq
		if l := r.countLosses(first); l.retained == 0 || r.state().FirstSeq == first {
			return l
		}
		// The server may have removed a block meanwhile, and have reported its messages.
	}
}

// countLosses takes the first sequence number of a file store. The end of its oldest block would not do, because the server
// goes on writing to a block that it has cut off.
func (r Replica) countLosses(first uint64) losses {
	defer lockForReading(r.store, private.StoreLock)()
	lost, blocks := *private.StoreLosses.Of(r.store), private.StoreBlocks.Of(r.store)
	if lost == nil || blocks.Len() == 0 {
		return losses{}
	}
	oldest := blocks.Index(0).Pointer()
	defer lockForReading(oldest, private.BlockLock)()
	removed := 0
	if *private.BlockBytes.Of(oldest) > 0 { // a missing file moves the first sequence number past its lost messages
		removed, _ = slices.BinarySearch(lost.Msgs, first)
	}
	return losses{all: len(lost.Msgs), retained: len(lost.Msgs) - removed, isTruncated: len(lost.Msgs) == 0}
}

func lastSeqOf(block any) uint64 {
	return atomic.LoadUint64(private.PositionSeq.Of(private.BlockLast.Of(block).Pointer()))
}

// mayBeTorn reports whether the server has cut off only a write that a killed process had begun. The kernel
// interrupts a write only between two pages. It must be called before the replica stores a message.
func (r Replica) mayBeTorn() bool {
	const sector = 512 // bytes; a divisor of every page size
	defer lockForReading(r.store, private.StoreLock)()
	lost, blocks := *private.StoreLosses.Of(r.store), private.StoreBlocks.Of(r.store)
	if lost == nil || blocks.Len() == 0 {
		return false
	}
	newest := blocks.Index(blocks.Len() - 1).Pointer()
	defer lockForReading(newest, private.BlockLock)()
	return (*private.BlockBytes.Of(newest)+lost.Bytes)%sector == 0
}

// fieldsOf returns the fields of a message that may be loaded repeatedly.
func fieldsOf(m *server.StoreMsg) (subject *string, data *[]byte, seq *uint64, nanos *int64) {
	return private.MessageSubject.Of(m), private.MessageData.Of(m), private.MessageSeq.Of(m), private.MessageNanos.Of(m)
}

// storedMessageOf does not copy the message's bytes.
func storedMessageOf(m *server.StoreMsg) streams.StoredMessage {
	return streams.StoredMessage{
		Seq:     *private.MessageSeq.Of(m),
		Nanos:   *private.MessageNanos.Of(m),
		Subject: *private.MessageSubject.Of(m),
		Header:  *private.MessageHeader.Of(m),
		Data:    *private.MessageData.Of(m),
	}
}

// Release lets the server drop its caches of the blocks that end at or after the first sequence number, and before the
// second. It would otherwise keep a list of each block's subjects for two minutes, so that reading a whole
// stream would need memory for every message.
func (r Replica) Release(from, before uint64) {
	if r.store.Type() != server.FileStorage {
		return
	}
	defer lockForReading(r.store, private.StoreLock)()
	blocks := private.StoreBlocks.Of(r.store)
	endOf := func(i int) uint64 { return lastSeqOf(blocks.Index(i).Pointer()) }
	first := sort.Search(blocks.Len(), func(i int) bool { return endOf(i) >= from })
	for i := first; i < blocks.Len() && endOf(i) < before; i++ {
		expireBlock(blocks.Index(i).Pointer(), private.BlockReadAt, private.BlockListUsedAt)
	}
}
