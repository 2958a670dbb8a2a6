package state

import (
	"time"

	"github.com/nats-io/nats.go"
)

// Lose makes the Store lose the live messages and the responses that drop selects.
func (s *Store) Lose(drop func(*nats.Msg) bool) { s.drop.Store(&drop) }

// CheckEvery sets the interval between checks of the channels that are loaded later.
func (s *Store) CheckEvery(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checkEvery = d
}

// Survey logs the largest tenants and channels.
func (s *Store) Survey() {
	for _, g := range s.groups {
		s.logSurvey(g)
	}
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
