package private

import (
	"net"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// The fields of a server and of its Raft groups.
var (
	ServerListener   = declare[net.Listener]("Server.listener")
	ServerGroupsLock = declare[sync.RWMutex]("Server.rnMu")
	ServerGroups     = declare[map[string]server.RaftNode]("Server.raftNodes")

	GroupInitializing  = declare[bool]("raft.initializing")
	GroupElectionTimer = declare[*time.Timer]("raft.elect")
)

// The fields that lead from an account to its subscriptions.
var (
	AccountSublist       = declare[*server.Sublist]("Account.sl")
	PlainMatches         = declareOpaque("SublistResult.psubs", "[]*server.subscription")
	QueueMatches         = declareOpaque("SublistResult.qsubs", "[][]*server.subscription")
	SubscriptionQueue    = declare[[]byte]("subscription.queue")
	SubscriptionCallback = declareOpaque("subscription.icb", "server.msgHandler")
)

// The fields that lead from an account to its streams.
var (
	AccountLock      = declare[sync.RWMutex]("Account.mu")
	AccountJetStream = declareOpaque("Account.js", "*server.jsAccount")
	JetStreamLock    = declare[sync.RWMutex]("jsAccount.mu")
	JetStreamStreams = declareOpaque("jsAccount.streams", "map[string]*server.stream")

	StreamLock       = declare[sync.RWMutex]("stream.mu")
	StreamGroup      = declare[server.RaftNode]("stream.node")
	StreamConfigLock = declare[sync.RWMutex]("stream.cfgMu")
	StreamConfig     = declare[server.StreamConfig]("stream.cfg")
)

// The fields of a file store and of its blocks.
var (
	StoreLock      = declare[sync.RWMutex]("fileStore.mu")
	StoreSyncTimer = declare[*time.Timer]("fileStore.syncTmr")
	StoreSyncLock  = declare[sync.Mutex]("fileStore.syncMu")
	StoreLosses    = declare[*server.LostStreamData]("fileStore.ld")
	StoreBlocks    = declareOpaque("fileStore.blks", "[]*server.msgBlock")

	BlockLock       = declare[sync.RWMutex]("msgBlock.mu")
	BlockBytes      = declare[uint64]("msgBlock.rbytes")
	BlockReadAt     = declare[int64]("msgBlock.llts")
	BlockListUsedAt = declare[int64]("msgBlock.lsts")
	BlockCacheTimer = declare[*time.Timer]("msgBlock.ctmr")
	BlockLast       = declareOpaque("msgBlock.last", "server.msgId")
	PositionSeq     = declare[uint64]("msgId.seq")
)

// The fields of a stored message.
var (
	MessageSubject = declare[string]("StoreMsg.subj")
	MessageHeader  = declare[[]byte]("StoreMsg.hdr")
	MessageData    = declare[[]byte]("StoreMsg.msg")
	MessageSeq     = declare[uint64]("StoreMsg.seq")
	MessageNanos   = declare[int64]("StoreMsg.ts")
)

// Stream is the exported part of nats-server's stream type.
type Stream interface{ Store() server.StreamStore }

// GroupLock is the exported lock of a Raft group, which server.RaftNode omits.
type GroupLock interface {
	sync.Locker
	RLock()
	RUnlock()
}
