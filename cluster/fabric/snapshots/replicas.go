package snapshots

import (
	"context"
	"fmt"
	"slices"
	"time"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/ticks"
)

// Servers gives a Store the facts about the NATS servers that the JetStream API does not report.
// Any of the functions may be nil.
type Servers struct {
	// Replicas returns the lowest replica count that the leader node may choose for a stream, given
	// the name of the shared stream or the journal.
	Replicas func(shared string) int
	// StoredThrough returns the last sequence number in each replica on a server, by stream name.
	StoredThrough func(ctx context.Context, server string) (map[string]uint64, error)
	// IsUp reports whether a server is running, if that is known.
	IsUp func(server string) (up, known bool)
	// Tags returns the placement tags of the servers that may receive a restored stream, or nil
	// if NATS may choose any server.
	Tags func() []string
	// Reconcile makes the leader node check the streams soon. It must not block.
	Reconcile func()
}

// reconcileEvery is how long AwaitReplicas waits for progress before it calls Servers.Reconcile.
const reconcileEvery = time.Second

// A Shortfall describes a restored stream whose data is not on all of its replicas.
type Shortfall struct {
	Stream     string
	Have, Want int // numbers of replicas; Have is 0 if the stream is not responding

	progress uint64 // changes while a replica receives data
}

// String implements fmt.Stringer.
func (s Shortfall) String() string {
	if s.Have == 0 {
		return fmt.Sprintf("stream %s is not responding", s.Stream)
	}
	return fmt.Sprintf("stream %s has its data on %d of %d replicas", s.Stream, s.Have, s.Want)
}

// AwaitReplicas waits until the leader node has added the replicas of the activated streams, and
// every replica has the restored messages. It returns the remaining streams if ctx ends or no
// replica makes progress for the given time.
func (s *Store) AwaitReplicas(ctx context.Context, plans []*Plan, patience time.Duration) (short []Shortfall) {
	defer s.reconcile() // the leader node reports the replicas that it last saw
	plans = slices.Clone(plans)
	progressed, reconciled := time.Now(), time.Time{}
	for {
		before, stored := short, make(map[string]map[string]uint64)
		short = nil
		plans = slices.DeleteFunc(plans, func(p *Plan) bool {
			found := s.countReplicas(ctx, p, stored)
			if found.Have < found.Want {
				short = append(short, found)
			}
			return found.Have >= found.Want
		})
		switch now := time.Now(); {
		case ctx.Err() != nil && before != nil && short != nil: // the last requests were interrupted
			return before
		case len(short) == 0:
			return nil
		case !slices.Equal(short, before):
			progressed = now
		case now.Sub(progressed) >= patience:
			return short
		case now.Sub(reconciled) >= reconcileEvery:
			s.reconcile() // after a failed attempt to add replicas, the next routine check is 30s away
			reconciled = now
		}
		if !ticks.Sleep(ctx, streams.Backoff.First) {
			return short
		}
	}
}

func (s *Store) reconcile() {
	if s.Servers.Reconcile != nil {
		s.Servers.Reconcile()
	}
}

// countReplicas counts the replicas that have the restored messages. The stored map caches the
// results of Servers.StoredThrough.
func (s *Store) countReplicas(ctx context.Context, p *Plan, stored map[string]map[string]uint64) Shortfall {
	name := p.Saved.Name()
	found := Shortfall{Stream: name, Want: 1}
	if !p.Unused && s.Servers.Replicas != nil { // the leader node does not maintain an unused stream
		found.Want = s.Servers.Replicas(p.shared)
	}
	info, err := s.fetchInfoWithin(ctx, name, briefTimeout)
	if err != nil || info == nil || info.State.LastSeq < p.Saved.LastSeq {
		return found
	}
	set := streams.ReplicaSetOf(info, tailMessages)
	if s.Servers.IsUp != nil {
		set = set.WithLiveness(s.Servers.IsUp)
	}
	found.Want = max(found.Want, set.Want)
	for _, r := range set.Replicas {
		switch {
		case !r.Up:
		case r.Server == set.Leader:
			found.Have++
		case s.Servers.StoredThrough == nil && r.Current:
			found.Have++
		case s.Servers.StoredThrough == nil:
			found.progress += r.Lag
		default:
			if _, asked := stored[r.Server]; !asked {
				// A server that does not respond counts as empty.
				stored[r.Server], _ = s.Servers.StoredThrough(ctx, r.Server)
			}
			through, exists := stored[r.Server][name]
			found.progress += min(through, p.Saved.LastSeq)
			if r.Current && exists && through >= p.Saved.LastSeq {
				found.Have++
			}
		}
	}
	return found
}
