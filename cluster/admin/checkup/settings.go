package checkup

import (
	"fmt"
	"strings"

	"hawser/cluster/admin/api"
)

// SettingsRunbook is the anchor of the runbook section about settings that differ between nodes or
// wait for a restart.
const SettingsRunbook = "nodes-have-different-settings"

// SettingsFindings returns the findings about settings that differ between running nodes or wait
// for a restart. It uses only s.Nodes.
func (s State) SettingsFindings() []api.Finding {
	var all findings
	for _, n := range s.Nodes.Nodes {
		if n.Status == nil || n.State == "down" || n.State == "left" {
			continue
		}
		if keys := n.Status.DifferentSettings; len(keys) > 0 {
			all.add(n.ID, SettingsRunbook, "the node's settings differ from those of %s: %s", abridgeNodes(n.Status.DiffersFrom), strings.Join(keys, ", "))
		}
		if keys := n.Status.PendingRestart; len(keys) > 0 {
			all.add(n.ID, SettingsRunbook, "the node must be restarted to apply changed settings: %s", strings.Join(keys, ", "))
		}
	}
	return all
}

// abridgeNodes lists the first few node IDs and counts the others.
func abridgeNodes(ids []string) string {
	const shown = 3
	if len(ids) <= shown {
		return strings.Join(ids, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(ids[:shown], ", "), len(ids)-shown)
}
