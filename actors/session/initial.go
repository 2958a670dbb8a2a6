package session

import "slices"

// InitialChannels returns the channels to which the session subscribes the client when it opens.
// It returns nil once the session is open.
func (s *Session) InitialChannels() []string {
	if s.transient == nil {
		return nil
	}
	return s.transient.channels
}

// DropInitialChannel removes a channel from InitialChannels.
func (s *Session) DropInitialChannel(channel string) {
	isDropped := func(other string) bool { return other == channel }
	s.transient.channels = slices.DeleteFunc(slices.Clone(s.transient.channels), isDropped)
}
