package session

import (
	"strings"
	"testing"
)

// TestPaths verifies that a client's request path determines its available channels and its
// limits.
func TestPaths(t *testing.T) {
	c := DefaultConfig()
	c.Paths = []Path{{Pattern: "kiosk/*", Channels: []string{"news.>"}, MaxChannels: 2}, {Pattern: ">"}}
	settings := NewSettings(c, func(channel string) (*Rule, bool) { return &Rule{Subscribe: Allow}, channel != "none" }, func() string { return "" })
	for _, tt := range []struct {
		path, channel string
		known         bool
		channels      int
	}{
		{"", "chat", true, DefaultMaxChannels},
		{"/ws/demo/kiosk/4%202", "news.today", true, 2},
		{"/ws/demo/kiosk/42", "chat", false, 2},
		{"/ws/demo/kiosk/42/x", "chat", true, DefaultMaxChannels},
		{"/ws/demo/x", "none", false, DefaultMaxChannels},
		{"/ws/demo//", "chat", false, DefaultMaxChannels}, // matches no entry, as on a node that has no entry for the path
	} {
		s := New(settings, Handshake{Path: tt.path})
		if _, known := s.config.rule(tt.channel); known != tt.known || s.config.MaxChannels != tt.channels {
			t.Errorf("%q, channel %s: got known %v and %d channels, want %v and %d", tt.path, tt.channel, known, s.config.MaxChannels, tt.known, tt.channels)
		}
	}
	s := New(settings, Handshake{Path: "/ws/demo/x"})
	s.setIdentity(Verified{Identity: Identity{User: "ann"}})
	s.transient = nil // as in an open session
	if s.setIdentity(Verified{Identity: Identity{User: "ann"}}); s.path() != "/ws/demo/x" {
		t.Errorf("got path %q after a refresh, want that of the handshake", s.path())
	}
}

// TestUnknownChannelOnPath verifies that the error for an unknown channel mentions the URL
// path only if the client connected to one.
func TestUnknownChannelOnPath(t *testing.T) {
	settings := NewSettings(DefaultConfig(), func(string) (*Rule, bool) { return &Rule{}, false }, func() string { return "" })
	for path, want := range map[string]bool{"": false, "/ws/demo/kiosk": true} {
		s := New(settings, Handshake{Path: path})
		s.setIdentity(Verified{Identity: Identity{User: "ann"}})
		if got := s.rejectUnknownChannel(1, "chat").Message.GetError().GetMessage(); strings.Contains(got, "URL path") != want {
			t.Errorf("path %q: got %q; want a mention of the URL path: %v", path, got, want)
		}
	}
}
