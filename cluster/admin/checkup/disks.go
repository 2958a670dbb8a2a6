package checkup

import (
	"fmt"
	"slices"
	"strings"

	"hawser/cluster/admin/api"
)

// BrokenDiskRunbook is the anchor of the runbook section about a disk that fails its writes or has stalled.
const BrokenDiskRunbook = "a-disk-does-not-work"

// findDiskFaults returns a cause for each node whose disk does not work. A disk that is merely low on space explains nothing.
func (s State) findDiskFaults() (all []cause) {
	for _, n := range s.Nodes.Nodes {
		troubles := s.troublesOf(n)
		find := func(runbook string) int {
			return slices.IndexFunc(troubles, func(t api.Trouble) bool { return t.Runbook == runbook })
		}
		isStopped := slices.ContainsFunc(troubles, func(t api.Trouble) bool {
			return t.Runbook == notReadyRunbook && strings.Contains(t.What, "disk")
		})
		subject := "on " + n.ID + ","
		if isStopped {
			subject = n.ID + " does not serve, because"
		}
		add := func(t api.Trouble, advice string) {
			all = append(all, s.newCause([]string{n.ID}, t.Runbook,
				fmt.Sprintf("%s %s; %s, and the node recovers by itself", subject, t.What, advice)))
		}
		switch broken, full := find(BrokenDiskRunbook), find(diskRunbook); {
		case s.HasFailed(n):
		case broken >= 0:
			add(troubles[broken], "repair the disk or its storage service")
		case full >= 0 && isStopped:
			add(troubles[full], "free some space")
		}
	}
	return all
}
