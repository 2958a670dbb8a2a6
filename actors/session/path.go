package session

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"hawser/proto/names"
)

// Path holds the restrictions for clients whose URL has a suffix after /ws/TENANT/.
type Path struct {
	Pattern  string   // matched against the URL suffix with names.MatchPath
	Channels []string // patterns of the channels that clients on this path may use; empty allows all channels
	// Nonzero values override the Config fields of the same names.
	MaxChannels, RateMessages, RateBurst, RateBytes int
}

// pathSettings holds the settings shared by the sessions that match one Path.
type pathSettings struct {
	pattern string
	*Settings
}

// withPaths builds the settings for each entry in Config.Paths. A session points either to
// one of these shared values or to the default settings, so paths do not require any extra
// memory per connection.
func (s *Settings) withPaths() *Settings {
	for _, p := range s.Paths {
		c := s.Config
		c.Paths = nil
		c.MaxChannels, c.RateBytes = cmp.Or(p.MaxChannels, c.MaxChannels), cmp.Or(p.RateBytes, c.RateBytes)
		c.RateMessages, c.RateBurst = cmp.Or(p.RateMessages, c.RateMessages), cmp.Or(p.RateBurst, c.RateBurst)
		rule := s.rule
		if len(p.Channels) > 0 {
			rule = func(channel string) (*Rule, bool) {
				if !slices.ContainsFunc(p.Channels, func(pattern string) bool { return names.Match(pattern, channel) }) {
					return new(Rule), false
				}
				return s.rule(channel)
			}
		}
		s.paths = append(s.paths, pathSettings{p.Pattern, NewSettings(c, rule, s.degraded)})
	}
	return s
}

// forPath returns the settings for a request path. The path is "" if the client connected
// to /ws/TENANT without a suffix.
func (s *Settings) forPath(path string) *Settings {
	if path == "" {
		return s
	}
	if parts := strings.SplitN(path, "/", 4); len(parts) == 4 {
		more, err := url.PathUnescape(parts[3])
		for _, p := range s.paths {
			if err == nil && names.MatchPath(p.pattern, more) {
				return p.Settings
			}
		}
	}
	// The node that accepted the socket allows this URL path, but the local configuration
	// does not list the path. Deny access to all channels.
	c := s.Config
	c.Paths = nil
	return NewSettings(c, func(string) (*Rule, bool) { return new(Rule), false }, s.degraded)
}
