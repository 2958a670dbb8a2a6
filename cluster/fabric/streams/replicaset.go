package streams

import (
	"math"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// ReplicaSet describes the replicas of a stream.
type ReplicaSet struct {
	Leader   string // name of the server that leads the stream, or "" if there is no leader
	Want     int    // configured number of replicas
	Replicas []Replica
}

// Replica describes one server's replica of a stream.
type Replica struct {
	Server  string // server name; empty for a standalone NATS server
	Up      bool
	Lag     uint64 // number of operations by which the replica lags behind the leader
	Current bool   // true if the replica is online and has all but the latest writes

	isSilent bool // the leader has not heard from the replica for maxSilence
}

// maxSilence is how long a leader may hear nothing from a replica on an external server before the replica counts as
// down. Replicas respond every second. NATS itself takes minutes to list a server as offline if it has hung or was killed.
const maxSilence = 5 * time.Second

// RateMeter measures a stream's message rate between checks. The rate is needed to
// interpret replica lag, because the replicas of a busy stream always lag slightly.
type RateMeter struct {
	last uint64 // sequence number of the last message
	at   time.Time
}

// Next returns the number of messages per second since the previous call, rounded up.
func (f *RateMeter) Next(state jetstream.StreamState, now time.Time) (perSecond uint64) {
	if took := now.Sub(f.at); !f.at.IsZero() && took > 0 && state.LastSeq > f.last {
		perSecond = uint64(math.Ceil(float64(state.LastSeq-f.last) / max(1, took.Seconds())))
	}
	f.last, f.at = state.LastSeq, now
	return perSecond
}

// ReplicaSetOf returns the replicas listed in the leader's stream information. A replica is
// considered current if it is online and lags by no more than the given number of
// operations. While a stream grows from one replica, only its leader is considered current,
// because NATS reports a new replica as current before the replica has the stored messages.
func ReplicaSetOf(info *jetstream.StreamInfo, late uint64) ReplicaSet {
	c := ReplicaSet{Want: max(1, info.Config.Replicas)}
	if info.Cluster == nil {
		c.Replicas = []Replica{{Up: true, Current: true}}
		return c
	}
	c.Leader = info.Cluster.Leader
	if c.Leader != "" {
		c.Replicas = append(c.Replicas, Replica{Server: c.Leader, Up: true, Current: true})
	}
	desired := info.Cluster.Desired
	growing := desired != nil && desired.Origin != nil && desired.Origin.Replicas == 1 && c.Want > 1
	for _, r := range info.Cluster.Replicas {
		if r.Name != c.Leader {
			current := !growing && !r.Offline && !r.Pending && (r.Current || r.Lag > 0 && r.Lag <= late)
			c.Replicas = append(c.Replicas, Replica{
				Server:   r.Name,
				Up:       !r.Offline,
				Lag:      r.Lag,
				Current:  current,
				isSilent: c.Leader != "" && silenceOf(r, info) >= maxSilence,
			})
		}
	}
	return c
}

// silenceOf returns for how long a stream's leader has not heard from a replica, or 0 if that is unknown.
func silenceOf(r *jetstream.PeerInfo, info *jetstream.StreamInfo) time.Duration {
	wasNeverHeard := r.Active == 0 && !r.Current && !r.Pending
	if since := info.Cluster.LeaderSince; wasNeverHeard && since != nil {
		return info.TimeStamp.Sub(*since)
	}
	return r.Active
}

// Missing returns the number of replicas that are offline, lagging or absent.
func (c ReplicaSet) Missing() int { return max(c.Want, len(c.Replicas)) - c.countCurrent() }

// Spare returns the number of replicas that can fail before the stream loses its quorum.
// Replicas beyond the configured count do not raise the result, because NATS will remove them.
func (c ReplicaSet) Spare() int {
	spare := c.countCurrent() - quorum(max(c.Want, len(c.Replicas)))
	return max(0, min(spare, c.Want-quorum(c.Want)))
}

func quorum(replicas int) int { return replicas/2 + 1 }

// Up returns the number of replicas whose server is up.
func (c ReplicaSet) Up() (n int) {
	for _, r := range c.Replicas {
		if r.Up {
			n++
		}
	}
	return n
}

func (c ReplicaSet) countCurrent() (n int) {
	for _, r := range c.Replicas {
		if r.Current {
			n++
		}
	}
	return n
}

// IsWorse reports whether more replicas are missing in c than were missing at the last
// check. If so, the stream should be checked again, because NATS may have placed a replica
// on another server in the meantime. IsWorse returns false if the last check was less than
// BrokenCheck ago.
func (c ReplicaSet) IsWorse(found ReplicaSet, age time.Duration) bool {
	return c.Missing() > found.Missing() && age >= BrokenCheck
}

// HasAbsent reports whether a replica is down or silent. NATS does not list the replica of a crashed server as down.
func (c ReplicaSet) HasAbsent() bool { return slices.ContainsFunc(c.Replicas, Replica.isAbsent) }

func (r Replica) isAbsent() bool { return !r.Up || r.isSilent }

// HasReturned reports whether the server of an absent replica is running again.
func (c ReplicaSet) HasReturned(isUp func(server string) (up, known bool)) bool {
	return slices.ContainsFunc(c.Replicas, func(r Replica) bool {
		up, known := isUp(r.Server)
		return r.isAbsent() && up && known
	})
}

const (
	// BrokenCheck is the interval between checks of a stream that is missing a replica.
	BrokenCheck = 5 * time.Second
	// behindCheck is the interval between checks while all replicas are online but some are
	// still catching up or are being removed.
	behindCheck = time.Second
)

// NextCheck returns the time until the next check of a working stream.
func (c ReplicaSet) NextCheck() time.Duration {
	switch {
	case c.Missing() == 0 && len(c.Replicas) == c.Want:
		return CheckEvery
	case len(c.Replicas) < c.Want || c.HasAbsent():
		return BrokenCheck
	}
	return behindCheck
}

// WithLiveness returns a copy of c with updated replica states. A replica is marked as down
// if isUp reports that its server is down, or does not know the server and the replica is silent.
func (c ReplicaSet) WithLiveness(isUp func(server string) (up, known bool)) ReplicaSet {
	c.Replicas = slices.Clone(c.Replicas)
	for i := range c.Replicas {
		up, known := isUp(c.Replicas[i].Server)
		if !known {
			up = !c.Replicas[i].isSilent
		}
		if !up {
			c.Replicas[i].Up, c.Replicas[i].Current = false, false
		}
	}
	return c
}
