package history

import (
	"errors"
	"fmt"
	"time"

	"hawser/cluster/fabric/streams"
)

// Fault describes a stream that this node currently cannot use.
type Fault struct {
	// Key identifies the stream and its channel pattern. Nodes with the same channel rule
	// use the same key.
	Key string
	Err error
	// NoQuorum is true if too many replicas are down for the stream to elect a leader.
	NoQuorum bool
	// IsNew is true if this node has never used the stream, and waits for the leader node to set it up.
	IsNew bool
	// IsAdded is true if the class was added at run time, and its stream has not been usable yet.
	IsAdded bool
}

func (s *Stream) key() string { return s.Name + " " + s.Class().Pattern }

// Faults returns the streams that this node cannot use. The isUp function is used as in
// States.
//
// Faults does not block, but it schedules a check of each stream whose state is uncertain.
// A caller that polls Faults therefore detects a fault within seconds, even if no client is
// using the stream.
func (h *History) Faults(isUp func(server string) (up, known bool)) (all []Fault) {
	if h == nil {
		return nil
	}
	for _, s := range h.All() {
		if fault := s.currentFault(isUp); fault.Err != nil {
			all = append(all, fault)
		}
	}
	return all
}

func (s *Stream) currentFault(isUp func(server string) (up, known bool)) Fault {
	state, age := s.Report(), s.timeSinceCheck()
	copies := state.Replicas.WithLiveness(isUp)
	_, heard := isUp(copies.Leader)
	external := len(copies.Replicas) > 1 && !heard // external servers do not send peer heartbeats, so they must be polled
	if state.Err == nil && (copies.IsWorse(state.Replicas, age) || external && age >= streams.BrokenCheck) {
		s.ScheduleCheck()
	}
	if up, all := copies.Up(), len(copies.Replicas); all > 0 && 2*up <= all {
		return Fault{Key: s.key(), NoQuorum: true, Err: fmt.Errorf("stream %s has no quorum: %d of %d replicas are available", s.Name, up, all)}
	}
	return Fault{Key: s.key(), Err: state.Err, IsNew: state.Epoch == "" && errors.Is(state.Err, streams.ErrAwaitsLeader), IsAdded: s.applied.Load() == nil}
}

// evidenceAge is how long a stream is assumed to work after a successful check.
const evidenceAge = 3 * time.Second

// Serves reports whether the stream with the given Fault.Key passed a recent check. It also
// schedules another check, so the result stays current if the caller polls every second.
func (h *History) Serves(key string, isUp func(server string) (up, known bool)) bool {
	if h == nil {
		return false
	}
	for _, s := range h.All() {
		if s.key() == key {
			s.ScheduleCheck()
			return s.currentFault(isUp).Err == nil && s.timeSinceCheck() < evidenceAge
		}
	}
	return false
}
