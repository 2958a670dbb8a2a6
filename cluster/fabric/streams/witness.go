package streams

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// This file asks embedded servers about their replicas. See "Trust" in ../history/DESIGN.md.

// reportTimeout limits the wait for one ReplicaReport.
const reportTimeout = time.Second

// A Verdict states whether a replica is a complete past state of its stream. Only Trusted means yes.
type Verdict string

// The verdicts.
const (
	Unproven Verdict = "unproven" // the replica has shown nothing yet
	Original Verdict = "original" // it agrees with its own saved count, but has not been compared with the others
	Copied   Verdict = "copied"   // it has been copied or has lost writes, so only another replica can vouch for it
	Trusted  Verdict = "trusted"
	Damaged  Verdict = "damaged" // it lacks messages, or has messages that the stream has lost
)

// A ReplicaQuery asks an embedded server for a ReplicaReport. Both are sent as JSON.
type ReplicaQuery struct {
	Stream    string `json:"stream"`
	ElectedAt int64  `json:"elected_at,omitempty"` // from the stream's LossRecord
	// Term is when the present leader was elected, and Tenure is how long ago that was by its own clock.
	Term   int64         `json:"term,omitempty"`
	Tenure time.Duration `json:"tenure,omitempty"`
	// HasLoss is true if the sender has lost writes, and needs to know whether that leader has all messages of the replica.
	HasLoss   bool       `json:"has_loss,omitempty"`
	Inventory *Inventory `json:"inventory,omitempty"` // the sender's, if it wants ReplicaReport.Missing
	// WantsEnd asks for ReplicaReport.LastSeq, for which the response must wait while the replica stores a message.
	WantsEnd bool `json:"wants_end,omitempty"`
	// NeedsSnapshot asks the leader to replace its Raft log by a snapshot. Release 0.7.0 ignores it.
	NeedsSnapshot bool `json:"needs_snapshot,omitempty"`
}

// A ReplicaReport describes one replica of a stream.
type ReplicaReport struct {
	// Loss is empty if the replica has every message that it has acknowledged. Otherwise, it identifies
	// the event in which the replica may have lost some, such as a power loss.
	Loss string `json:"loss,omitempty"`
	// IsHarmless is true if the loss cannot have affected the election of the leader in the query.
	IsHarmless bool `json:"harmless,omitempty"`
	// IsLate is true if the replica was started after the election of the leader in the query.
	IsLate bool `json:"late,omitempty"`
	// IsCopying is true while the replica is behind its Raft snapshot, and therefore cannot lead.
	IsCopying bool `json:"copying,omitempty"`
	// IsStarting is true until the replica knows whether it has a loss.
	IsStarting bool `json:"starting,omitempty"`
	// IsComparing is true while the replica may have messages that the stream's leader has lost.
	IsComparing bool    `json:"comparing,omitempty"`
	Verdict     Verdict `json:"verdict,omitempty"`
	// LastSeq is the last sequence number of a trusted replica, and otherwise 0. Release 0.7.0 does not report it.
	LastSeq uint64 `json:"last_seq,omitempty"`
	// HasLeaderReads is true if the server subscribes to LeaderReadSubject, which release 0.7.0 does not.
	HasLeaderReads bool `json:"leader_reads,omitempty"`
	// Missing is the number of the replica's messages that ReplicaQuery.Inventory lacks. It is nil if the replica
	// is behind that inventory.
	Missing *uint64 `json:"missing,omitempty"`
}

// An Inventory counts a replica's messages in consecutive ranges of sequence numbers. One total would not do,
// because a channel that has lost a message keeps an older one in its place.
type Inventory struct {
	First  uint64   `json:"first"` // where the first range starts
	Last   uint64   `json:"last"`  // where the last range ends
	Width  uint64   `json:"width"` // sequence numbers per range
	Counts []uint64 `json:"counts"`
	// ExpiredAt is the time before which messages have expired by the replica's clock, in Unix nanoseconds, or 0.
	ExpiredAt int64 `json:"expired_at,omitempty"`
}

// ReplicaSubject returns the subject on which the named server receives a ReplicaQuery without an inventory.
func ReplicaSubject(prefix, server string) string {
	return "_" + prefix + ".power.replica." + hex.EncodeToString([]byte(server))
}

// SyncSubject is the subject on which an embedded server syncs its replica of a stream to the disk. The request is the
// stream's name. The response is empty, or else the text of an error.
func SyncSubject(prefix, server string) string {
	return "_" + prefix + ".power.sync." + hex.EncodeToString([]byte(server))
}

// InventorySubject is like ReplicaSubject for a query with an inventory, which takes longer.
func InventorySubject(prefix, server string) string {
	return "_" + prefix + ".power.inventory." + hex.EncodeToString([]byte(server))
}

// A Witness is a replica that has been asked for its report.
type Witness struct {
	Server      string
	IsLeader    bool
	IsInContact bool // with the leader

	Report ReplicaReport
	Err    error // why there is no report
}

// IsForeign reports whether the replica is on a running server that no node embeds. It has no verdict.
func (w *Witness) IsForeign() bool { return errors.Is(w.Err, nats.ErrNoResponders) && w.IsInContact }

// hasRoute reports whether the query could be sent to the replica's server, even if no response has arrived.
func (w *Witness) hasRoute() bool { return !errors.Is(w.Err, nats.ErrNoResponders) }

// IsTrusted reports whether the replica is trusted, or must be used without a verdict.
func (w *Witness) IsTrusted() bool { return w.Report.Verdict == Trusted || w.IsForeign() }

// witnessesOf lists the replicas of a stream. A stream without a cluster is on the connected server.
func witnessesOf(info *jetstream.StreamInfo, connected string) []Witness {
	if info.Cluster == nil {
		return []Witness{{Server: connected, IsLeader: true, IsInContact: true}}
	}
	all := []Witness{{Server: info.Cluster.Leader, IsLeader: true, IsInContact: true}}
	for _, r := range info.Cluster.Replicas {
		wasHeard := r.Current || r.Active > 0
		all = append(all, Witness{Server: r.Name, IsInContact: wasHeard && !r.Offline && r.Active < minElectionTimeout})
	}
	return all
}

// WitnessOn describes the replica on the named server as the leader sees it, without a report.
func WitnessOn(info *jetstream.StreamInfo, server string) Witness {
	for _, w := range witnessesOf(info, server) {
		if w.Server == server {
			return w
		}
	}
	return Witness{Server: server}
}

// AskReplicas sends a query to all replicas that the leader lists in info, except those on the omitted servers. It
// yields each replica when it has responded or timed out.
func AskReplicas(
	ctx context.Context,
	connection *nats.Conn,
	prefix string,
	info *jetstream.StreamInfo,
	query ReplicaQuery,
	omitted ...string,
) iter.Seq[Witness] {
	subjectOf := ReplicaSubject
	if query.Inventory != nil {
		subjectOf = InventorySubject
	}
	return func(yield func(Witness) bool) {
		var requests sync.WaitGroup
		defer requests.Wait()
		ctx, cancel := context.WithTimeout(ctx, reportTimeout)
		defer cancel()
		all := slices.DeleteFunc(witnessesOf(info, connection.ConnectedServerName()), func(w Witness) bool {
			return slices.Contains(omitted, w.Server)
		})
		body, _ := json.Marshal(query) // cannot fail
		results := make(chan Witness, len(all))
		for _, w := range all {
			requests.Go(func() {
				var response *nats.Msg
				if response, w.Err = connection.RequestWithContext(ctx, subjectOf(prefix, w.Server), body); w.Err == nil {
					w.Err = json.Unmarshal(response.Data, &w.Report)
				}
				results <- w
			})
		}
		for range all {
			if !yield(<-results) {
				return
			}
		}
	}
}
