package transport

import "hawser/actors/ports"

var _ ports.ReadResumer = (*pollSocket)(nil)

// ResumeReading implements ports.ReadResumer.
func (s *pollSocket) ResumeReading() { s.wake() }

func (s *pollSocket) isReadPaused() bool {
	if c := s.actor(); c != nil {
		return c.IsReadPaused(s.hangup)
	}
	return s.isWaiting()
}
