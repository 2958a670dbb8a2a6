package embedded

import (
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/streams"
)

// A count summarizes a replica at one time. A later count reveals most holes, because limits remove messages
// only in known ways. It is stored in countsFile.
type count struct {
	// Epoch is the stream's creation time and its epoch value. Counts of different epochs are unrelated.
	Epoch    string `json:"epoch"`
	First    uint64 `json:"first"`
	Last     uint64 `json:"last"`
	Messages uint64 `json:"messages"`
	Subjects int    `json:"subjects"`
	Limit    int64  `json:"limit"` // messages per subject
	// IsDamaged is true if the replica has a hole that no count would reveal.
	IsDamaged bool `json:"damaged,omitempty"`
	// IsDiscarded is true from the removal of a damaged replica until its replacement is trusted.
	IsDiscarded bool `json:"discarded,omitempty"`
}

func (now count) String() string {
	return fmt.Sprintf("%d messages between the sequence numbers %d and %d", now.Messages, now.First, now.Last)
}

func epochKey(created time.Time, metadata map[string]string) string {
	return fmt.Sprint(created.UnixNano(), " ", metadata[streams.MetadataEpoch])
}

// A span describes what has happened between two counts.
type span int

const (
	whileRunning span = iota
	acrossRestart
	acrossTruncation // a restart at which the server cut off a file at an invalid record
)

// hasLostSince reports whether the replica lacks messages that the stream's configuration cannot have removed.
//
// A message that displaces another one leaves the count unchanged, so the count of a history stream falls only
// when its start moves. A purge or a rollup removes any number of messages. The counts of such a stream are
// therefore compared only if the server has been down in between, and the stream has not been written.
func (now count) hasLostSince(before count, c *server.StreamConfig, between span) bool {
	if now.Epoch != before.Epoch {
		return false
	}
	if now.Last < before.Last {
		return true
	}
	isComparable := c.DenyDelete && c.DenyPurge ||
		between == acrossRestart && now.Last == before.Last ||
		between == acrossTruncation
	if !isComparable || now.Limit != before.Limit {
		return false
	}
	explained := now.Messages
	if c.Discard == server.DiscardOld || c.MaxAge > 0 {
		explained += max(now.First, before.First) - before.First
	}
	if c.AllowMsgTTL { // a state stream drops the record of a purge, which is its subject's only message
		explained += uint64(max(before.Subjects-now.Subjects, 0))
	}
	return explained < before.Messages
}
