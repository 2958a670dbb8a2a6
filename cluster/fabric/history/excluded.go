package history

import (
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/names"
)

// metadataExcluded is the stream metadata key that lists, one per line, the patterns of the
// earlier classes that take channels away from the stream. It is absent if there are none,
// and in streams that were last updated by a release that did not record them.
const metadataExcluded = "hawser.excluded"

// excludedFrom returns the sorted patterns of the earlier classes that overlap class i.
func (cs Classes) excludedFrom(i int) (patterns []string) {
	for _, c := range cs[:i] {
		if names.Overlap(c.Pattern, cs[i].Pattern) {
			patterns = append(patterns, c.Pattern)
		}
	}
	slices.Sort(patterns)
	return patterns
}

// withExcluded returns a copy of c that records the excluded patterns. If channels return to
// the stream, the result also starts a new epoch, because the stream has missed their
// publications.
func withExcluded(c jetstream.StreamConfig, excluded []string) jetstream.StreamConfig {
	recorded, current := c.Metadata[metadataExcluded], strings.Join(excluded, "\n")
	if recorded == current {
		return c
	}
	metadata := map[string]string{}
	maps.Copy(metadata, c.Metadata)
	if metadata[metadataExcluded] = current; current == "" {
		delete(metadata, metadataExcluded)
	}
	c.Metadata = metadata
	for before := range strings.SplitSeq(recorded, "\n") {
		if before != "" && !slices.ContainsFunc(excluded, func(now string) bool { return names.Covers(now, before) }) {
			return withNewEpoch(c)
		}
	}
	return c
}
