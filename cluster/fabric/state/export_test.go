package state

import (
	"time"

	"github.com/nats-io/nats.go"
)

// Lose makes the Store lose the live messages and the responses that drop selects.
func (s *Store) Lose(drop func(*nats.Msg) bool) { s.drop.Store(&drop) }

// Sweep reclaims the channels that were last written before the given time.
func (s *Store) Sweep(before time.Time) error {
	for _, g := range s.groups {
		if err := s.sweep(g, new(sweeper), before); err != nil {
			return err
		}
	}
	return nil
}
