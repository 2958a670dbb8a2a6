package state

import (
	"errors"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"
)

// Lose makes the Store lose the live messages and the responses that drop selects.
func (s *Store) Lose(drop func(*nats.Msg) bool) { s.drop.Store(&drop) }

// CheckEvery sets the interval between checks of the channels that are loaded later.
func (s *Store) CheckEvery(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checkEvery = d
}

// EncodeNext returns a record without changes that follows this node's copy of a channel.
func (s *Store) EncodeNext(tenant, name string) []byte {
	data, _ := readCopy(s.ctx, s, tenant, name, func(c *channel) []byte {
		r := c.log.next(s.writer+1, 1, nil, false)
		r.StreamCreated = c.created
		data, _ := proto.Marshal(r) // an empty record fails the test
		return data
	})
	return data
}

// Survey logs the largest tenants and channels.
func (s *Store) Survey() (err error) {
	for _, g := range s.groups {
		err = errors.Join(err, s.logSurvey(g))
	}
	return err
}

// Sweep reclaims the channels that were last written before the given time.
func (s *Store) Sweep(before time.Time) error {
	for _, g := range s.groups {
		if err := s.sweep(g, new(sweeper), before); err != nil {
			return err
		}
	}
	return nil
}

// Relocate relocates the quiet channels as if each stream could have only the given number of
// tombstones. It then reclaims the relocated channels that were last written before the given time.
func (s *Store) Relocate(tombstones uint64, before time.Time) error {
	for _, g := range s.groups {
		check := func() error { _, _, err := s.checkStream(g.stream); return err }
		err := errors.Join(check(), s.relocateQuiet(g, tombstones), check(), s.sweepRelocated(g, before), check())
		if err != nil {
			return err
		}
	}
	return nil
}

// SweepAt does what the leader node would do at the given time. That time must not be more than the
// retention ahead, because the records of the sweep itself would then have expired too.
func (s *Store) SweepAt(now time.Time) {
	for _, g := range s.groups {
		s.sweepAt(g, new(sweeper), now)
	}
}

// SweepFloors does what the leader node does with the floors, if they may take the given share of a stream.
func (s *Store) SweepFloors(share float64) error {
	for _, g := range s.groups {
		if _, _, err := s.checkStream(g.stream); err != nil {
			return err
		}
		if err := s.sweepFloors(s.ctx, g, new(floorList), share); err != nil {
			return err
		}
	}
	return nil
}
