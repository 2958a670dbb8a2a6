package history

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/names"
)

// A channel that returns to a stream must get a new epoch, but the stream's other channels must keep
// theirs. The epoch in a channel's positions therefore includes the number of its absences.

// metadataAbsences is the stream metadata key with a JSON object that counts how often each pattern
// has left metadataExcluded.
const metadataAbsences = "hawser.absences"

const (
	maxAbsences      = 128 // patterns; beyond that, the whole stream starts a new epoch
	absenceSeparator = "-" // does not occur in the epoch of a stream
)

// An absence counts the periods in which earlier classes took the channels of a pattern from a stream.
type absence struct {
	pattern string
	count   int
}

// countAbsences includes the patterns that are still excluded, unless they are in "except".
func countAbsences(c jetstream.StreamConfig, except []string) (counts map[string]int) {
	if json.Unmarshal([]byte(c.Metadata[metadataAbsences]), &counts) != nil || counts == nil {
		counts = map[string]int{}
	}
	for _, pattern := range slices.Compact(splitLines(c.Metadata[metadataExcluded])) {
		if !slices.Contains(except, pattern) {
			counts[pattern]++
		}
	}
	return counts
}

// applyExcluded is like withExcluded, but keeps the stream's epoch if all nodes read metadataAbsences.
func (s *Stream) applyExcluded(c jetstream.StreamConfig) jetstream.StreamConfig {
	excluded := s.rule.Load().excluded
	if !s.isVersioned() || c.Metadata[metadataExcluded] == strings.Join(excluded, "\n") {
		return withExcluded(c, excluded)
	}
	counts := countAbsences(c, excluded)
	if len(counts) > maxAbsences {
		clear(counts)
		c = withNewEpoch(c)
	}
	text, _ := json.Marshal(counts) // strings and numbers can always be encoded
	return withMetadata(withMetadata(c, metadataAbsences, string(text)), metadataExcluded, strings.Join(excluded, "\n"))
}

// recordAbsences stores the absences that a check has found. A channel that is still excluded counts
// as absent, so its epoch is right even if the leader node has not recorded its return yet.
func (s *Stream) recordAbsences(c jetstream.StreamConfig) {
	var all []absence
	if c.Metadata[metadataAbsences] != "" || s.isVersioned() {
		for pattern, count := range countAbsences(c, nil) {
			all = append(all, absence{pattern, count})
		}
	}
	s.absences.Store(&all)
}

// ChannelEpoch converts an epoch of the stream to the epoch in the positions of one of its channels.
func (s *Stream) ChannelEpoch(epoch, channel string) string {
	count := 0
	if all := s.absences.Load(); all != nil {
		for _, a := range *all {
			if names.Match(a.pattern, channel) {
				count += a.count
			}
		}
	}
	if count == 0 {
		return epoch
	}
	return epoch + absenceSeparator + strconv.Itoa(count)
}

// MayHaveOwnEpoch returns false if a channel is known to have the epoch of the stream.
func (s *Stream) MayHaveOwnEpoch(channel string) bool {
	return s.absences.Load() == nil || s.ChannelEpoch("", channel) != ""
}

// StreamEpoch reverses Stream.ChannelEpoch.
func StreamEpoch(epoch string) string {
	epoch, _, _ = strings.Cut(epoch, absenceSeparator)
	return epoch
}
