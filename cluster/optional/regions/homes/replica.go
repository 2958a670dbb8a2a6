package homes

import (
	"context"

	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/fair"
	"hawser/proto/support/statemap"
)

// replicaBytes estimates the memory of a state follower without keys.
const replicaBytes = 4 << 10

var errStateFull = status.Unavailable("this node has reached its memory limit for the state channels of other regions")

// replica is a follower's copy of a state channel.
type replica struct {
	keys     *statemap.Map
	bytes    int             // counted in uplink.stateBytes
	snapshot *clientv1.State // cached snapshot at the current position; nil until it is needed
	entered  map[string]int  // client sessions whose ephemeral keys must be kept
	changed  chan struct{}   // closed at the next change or interruption; nil if nobody waits
}

func (r *replica) wakeWaiters() {
	if r.changed != nil {
		close(r.changed)
		r.changed = nil
	}
}

// hasRoomForState reports whether a tenant may add a replica. One tenant can use half of the limit.
func (u *uplink) hasRoomForState(tenant string) bool {
	return u.stateBytes.Admits(tenant, 1, fair.Fixed(u.stateBytes.Capacity/2))
}

func (u *uplink) countState(f *follower, bytes int) {
	u.stateBytes.Add(bytes-f.bytes, f.key.tenant)
	f.bytes = bytes
}

// startState applies the response to a subscription, and tells the home which sessions are present.
func (u *uplink) startState(f *follower, change *clientv1.State) {
	if u.applyChange(f, change) {
		f.keys.ForgetBefore(change.Seq) // the response omits the intermediate versions
	}
	for session, count := range f.entered {
		for range count {
			u.notify(f, &clusterv1.HomeRequest{Method: methodEnter, Session: session})
		}
	}
}

// applyChange updates the replica. It returns false if the replica already includes the change.
func (u *uplink) applyChange(f *follower, change *clientv1.State) bool {
	before := f.position
	if sameEpoch := before.GetIncarnation() == change.Incarnation; !sameEpoch {
		change.Snapshot = true
	} else if change.Seq == before.Seq || change.Seq < before.Seq && !change.Snapshot {
		return false
	}
	if change.Snapshot {
		f.keys = statemap.FromMessage(change)
	} else {
		f.keys.ApplyMessage(change)
	}
	change.Channel = f.key.channel // prevents the home from delivering to a different channel
	f.position, f.snapshot = &clientv1.Position{Incarnation: change.Incarnation, Seq: change.Seq}, nil
	u.countState(f, replicaBytes+f.keys.MemoryBytes())
	f.wakeWaiters()
	if before != nil {
		u.later(func() { u.service.deps.Receiver.StateChanged(f.key.tenant, change) })
	}
	return true
}

func (u *uplink) changesSince(key channelKey, since *clientv1.Position) *clientv1.State {
	u.mu.Lock()
	defer u.mu.Unlock()
	f := u.followers[key]
	if f == nil || f.position == nil {
		return &clientv1.State{Channel: key.channel, Incarnation: since.GetIncarnation(), Seq: since.GetSeq()}
	}
	m := &clientv1.State{Channel: key.channel, Incarnation: f.position.Incarnation, Seq: f.position.Seq}
	if since.GetIncarnation() == m.Incarnation {
		var known bool
		if m.Ops, known = f.keys.ChangesSince(since.Seq); known || since.Seq == m.Seq {
			m.Applied = f.keys.AppliedSince(since.Seq)
			return m
		}
	}
	if f.snapshot == nil {
		f.snapshot = f.keys.Message(key.channel, m.Incarnation)
		f.snapshot.Seq = m.Seq
	}
	return f.snapshot
}

// sync implements Service.Sync. The replica is up to date when the response arrives, because the home
// sends the changes first on the same stream.
func (u *uplink) sync(r *rule, key channelKey, done func(error)) {
	u.call(r, &clusterv1.HomeRequest{Method: methodSync, Tenant: key.tenant, Channel: key.channel}, func(_ *clusterv1.HomeEvent, err error) {
		u.mu.Lock()
		if f := u.followers[key]; err == nil && f != nil && !f.live {
			err = errBehind
		}
		u.mu.Unlock()
		done(err)
	})
}

// countSession applies a request with the method ENTER or LEAVE.
func (u *uplink) countSession(key channelKey, q *clusterv1.HomeRequest) {
	u.mu.Lock()
	defer u.mu.Unlock()
	f := u.followers[key]
	switch {
	case f == nil:
		return
	case q.Method == methodEnter && f.entered == nil:
		f.entered = map[string]int{q.Session: 1}
	case q.Method == methodEnter:
		f.entered[q.Session]++
	case f.entered[q.Session] > 1:
		f.entered[q.Session]--
	default:
		delete(f.entered, q.Session)
	}
	if f.live {
		u.notify(f, q)
	}
}

// waitEnded implements Service.WaitEnded with a replica, so that the home keeps no request open.
func (u *uplink) waitEnded(ctx context.Context, r *rule, key channelKey, name string) error {
	results := make(chan error, 1)
	u.follow(r, key, func(_ *clientv1.Position, err error) { results <- err })
	if err := <-results; err != nil { // ignores ctx, because a successful follow must be undone; takes at most callTimeout
		return err
	}
	defer u.unfollow(key)
	u.sync(r, key, func(err error) { results <- err })
	var changed <-chan struct{}
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case err := <-results:
			if err != nil {
				return err
			}
		case <-changed:
		}
		var err error
		if changed, err = u.checkStreaming(key, name); err != nil {
			return err
		}
	}
}

// checkStreaming returns an error unless the key is known to be streaming.
func (u *uplink) checkStreaming(key channelKey, name string) (changed <-chan struct{}, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	f := u.followers[key]
	if f == nil || !f.live {
		return nil, errBehind
	}
	if f.changed == nil {
		f.changed = make(chan struct{})
	}
	return f.changed, f.keys.CheckStreaming(name)
}
