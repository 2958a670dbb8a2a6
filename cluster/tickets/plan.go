package tickets

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// RotateEvery is how long a key is used to encrypt new tickets.
	RotateEvery = 12 * time.Hour
	// Keep is how long a retired key can still decrypt tickets. Clients that return later
	// must do a full handshake.
	Keep = 24 * time.Hour
	// FollowWait is how long the leader waits for all nodes to receive the next key before
	// it activates that key anyway.
	FollowWait = time.Minute
)

// nextKeySet returns the new set of keys if a change is due, and nil otherwise. The
// parameter "followed" is true if every running node uses the current set.
func (v vault) nextKeySet(s *clusterv1.State, now time.Time, followed bool) *clusterv1.TicketKeys {
	keys := s.GetTicketKeys().GetKeys()
	if len(keys) == 0 {
		return v.replaceAll(s, now)
	}
	next := pendingKey(keys)
	if next != nil && !v.canUnwrap(s, next) {
		next = nil // discard a key that has not been activated and was created by a leader with a different secret
	}
	switch first := keys[0]; {
	case next != nil && (followed || hasElapsed(next.GetMadeMs(), now, FollowWait)):
		return v.promoteKey(s, next, now)
	case next == nil && (hasElapsed(first.GetSealingMs(), now, RotateEvery) || !v.canUnwrap(s, first)):
		return v.withNext(s, now)
	case slices.ContainsFunc(keys, func(k *clusterv1.TicketKey) bool { return isExpired(k, now) }):
		return nextGeneration(s, slices.DeleteFunc(slices.Clone(keys), func(k *clusterv1.TicketKey) bool { return isExpired(k, now) }))
	}
	return nil
}

// withNext returns the set of ticket keys with a new key added. The new key is pending,
// meaning that it does not encrypt tickets yet. It replaces any existing pending key.
func (v vault) withNext(s *clusterv1.State, now time.Time) *clusterv1.TicketKeys {
	keys := slices.DeleteFunc(slices.Clone(s.GetTicketKeys().GetKeys()), isPending)
	keys = keys[:min(len(keys), ring.MaxTicketKeys-1)] // the oldest keys are at the end
	return nextGeneration(s, append(keys, v.generateKey(s.GetClusterId(), now)))
}

// promoteKey returns a new key set in which the pending key encrypts new tickets. The key
// that previously encrypted them is retired.
func (v vault) promoteKey(s *clusterv1.State, next *clusterv1.TicketKey, now time.Time) *clusterv1.TicketKeys {
	sealing := proto.CloneOf(next)
	sealing.SealingMs = now.UnixMilli()
	keys := []*clusterv1.TicketKey{sealing}
	for _, k := range s.GetTicketKeys().GetKeys() {
		if isPending(k) || isExpired(k, now) {
			continue
		}
		if k.GetRetiredMs() == 0 {
			k = proto.CloneOf(k)
			k.RetiredMs = now.UnixMilli()
		}
		keys = append(keys, k)
	}
	return nextGeneration(s, keys)
}

// replaceAll returns a key set that consists of a single new key, which is immediately used
// to encrypt tickets.
func (v vault) replaceAll(s *clusterv1.State, now time.Time) *clusterv1.TicketKeys {
	one := v.generateKey(s.GetClusterId(), now)
	one.SealingMs = one.GetMadeMs()
	return nextGeneration(s, []*clusterv1.TicketKey{one})
}

func nextGeneration(s *clusterv1.State, keys []*clusterv1.TicketKey) *clusterv1.TicketKeys {
	return &clusterv1.TicketKeys{Generation: s.GetTicketKeys().GetGeneration() + 1, Keys: keys}
}

func (v vault) canUnwrap(s *clusterv1.State, k *clusterv1.TicketKey) bool {
	_, err := v.unwrapKey(s.GetClusterId(), k)
	return err == nil
}

// pendingKey returns the key that will be used to encrypt tickets after the next rotation,
// or nil if there is no such key.
func pendingKey(keys []*clusterv1.TicketKey) *clusterv1.TicketKey {
	if i := slices.IndexFunc(keys, isPending); i >= 0 {
		return keys[i]
	}
	return nil
}

func isPending(k *clusterv1.TicketKey) bool { return k.GetSealingMs() == 0 }

func isExpired(k *clusterv1.TicketKey, now time.Time) bool {
	return k.GetRetiredMs() != 0 && hasElapsed(k.GetRetiredMs(), now, Keep)
}

// hasElapsed reports whether d has elapsed since ms, a Unix time in milliseconds. It also
// returns true if ms is at least d in the future. Such a time must have come from a leader
// whose clock was wrong.
func hasElapsed(ms int64, now time.Time, d time.Duration) bool {
	return now.Sub(time.UnixMilli(ms)).Abs() >= d
}
