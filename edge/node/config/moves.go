package config

import (
	"fmt"
	"slices"

	"hawser/cluster/fabric/history"
	"hawser/proto/names"
)

// MoveWarnings describes the channels that had another stream in the given configuration. The rules do
// not make this obvious, because a change of retention can decide whether two of them share a stream.
func (c Config) MoveWarnings(before Config) (all []string) {
	old, next := before.Classes(), c.Classes()
	for i, from := range old {
		for j, to := range next {
			if !from.HasStream() || !to.HasStream() || from.StreamName("") == to.StreamName("") || !names.Overlap(from.Pattern, to.Pattern) {
				continue
			}
			takesAll := func(c history.Class) bool {
				return names.Covers(c.Pattern, from.Pattern) || names.Covers(c.Pattern, to.Pattern)
			}
			if !slices.ContainsFunc(old[:i], takesAll) && !slices.ContainsFunc(next[:j], takesAll) {
				all = append(all, fmt.Sprintf("channels move from the stream of the rule %q to that of the rule %q, "+
					"so the history or state that they have now becomes unavailable", from.Pattern, to.Pattern))
			}
		}
	}
	return all
}
