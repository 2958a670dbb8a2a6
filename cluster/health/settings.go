package health

import (
	"maps"
	"slices"

	clusterv1 "hawser/proto/cluster/v1"
)

const channelsKey = "channels"

// A SettingsDifference describes how the configuration of one node differs from that of others.
type SettingsDifference struct {
	Keys []string // sorted configuration keys
	From []string // sorted IDs of the nodes that have another value for at least one of these keys
}

// CompareSettings returns, by node ID, the nodes whose settings differ from those of a group of
// nodes that is at least as large as their own. It ignores nodes that have stopped, and nodes of
// releases that do not report their settings.
func CompareSettings(nodes []*clusterv1.Node, fleet []Status) map[string]SettingsDifference {
	reports, keys := map[string]*clusterv1.Settings{}, map[string]bool{channelsKey: true}
	for _, s := range fleet {
		isRunning := func(n *clusterv1.Node) bool {
			return n.GetId() == s.Node && n.GetState() != clusterv1.NodeState_NODE_STATE_DOWN && n.GetState() != clusterv1.NodeState_NODE_STATE_LEFT
		}
		if report := s.Heartbeat.GetSettings(); report != nil && slices.ContainsFunc(nodes, isRunning) {
			reports[s.Node] = report
			for key := range report.GetDigests() {
				keys[key] = true
			}
		}
	}
	all := map[string]SettingsDifference{}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		opponents := findOpponents(reports, key)
		for id, others := range opponents {
			from := slices.DeleteFunc(slices.Clone(others), func(other string) bool { return len(opponents[other]) > len(others) })
			if len(from) > 0 {
				from = append(from, all[id].From...)
				slices.Sort(from)
				all[id] = SettingsDifference{Keys: append(all[id].Keys, key), From: slices.Compact(from)}
			}
		}
	}
	return all
}

// findOpponents returns, for each node, the nodes that have another value for the key.
func findOpponents(reports map[string]*clusterv1.Settings, key string) map[string][]string {
	opponents := map[string][]string{}
	for id, a := range reports {
		for other, b := range reports {
			if differsIn(a, b, key) {
				opponents[id] = append(opponents[id], other)
			}
		}
	}
	return opponents
}

// differsIn reports whether two nodes are known to have different values for a key. If their digests
// are keyed with different secrets, only that secret and the use of defaults can be compared.
func differsIn(a, b *clusterv1.Settings, key string) bool {
	if a.GetStoredVersion() != b.GetStoredVersion() {
		return false // a change is in progress, and a node that cannot follow it reports that itself
	}
	ours, inA := a.GetDigests()[key]
	theirs, inB := b.GetDigests()[key]
	if key == channelsKey && !inA && !inB && a.HasClosedDefault != nil && b.HasClosedDefault != nil {
		return a.GetHasClosedDefault() != b.GetHasClosedDefault()
	}
	if key == channelsKey && a.StateAges != nil && b.StateAges != nil && a.GetStateAges() != b.GetStateAges() {
		return true
	}
	if inA != inB || ours == theirs {
		return inA != inB
	}
	secret := a.GetKeyedBy()
	return secret == b.GetKeyedBy() && (key == secret || a.GetDigests()[secret] == b.GetDigests()[secret])
}
