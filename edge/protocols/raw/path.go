package raw

import (
	"net/url"
	"strings"

	"hawser/actors/ports"
	"hawser/proto/codec"
	"hawser/proto/names"
)

// Path is an entry of the "paths" setting. It is immutable.
type Path struct {
	Pattern      string
	Protocol     codec.Protocol // Text or Binary; 0 if the path is not raw
	Subprotocols []string
	HookURL      string // empty if the path has no hooks of its own
	Timers       ports.RawTimers
	Heartbeat    []byte
	AutoReplies  map[string][]byte // by message; an empty reply is not sent
}

// Paths lists all paths, including those that are not raw, because the first match applies.
type Paths []Path

var unlistedPath Path

// Find returns the entry for an escaped URL path below /ws/, or an empty entry if none matches.
func (all Paths) Find(path string) *Path {
	path, _ = url.PathUnescape(path) // empty if the path is invalid
	if parts := strings.SplitN(path, "/", 4); len(parts) == 4 {
		for i := range all {
			if names.MatchPath(all[i].Pattern, parts[3]) {
				return &all[i]
			}
		}
	}
	return &unlistedPath
}
