package checkup

import (
	"fmt"
	"slices"
	"strings"

	"hawser/cluster/admin/api"
)

// checkZones adds a finding for each zone whose failure would take the cluster down. It
// skips clusters with a single zone or fewer than three nodes, because they are not
// expected to survive a zone failure.
func (s State) checkZones(all *findings) {
	if len(s.Cluster.Zones) < 2 || len(s.Nodes.Nodes) < 3 {
		return
	}
	if survives := s.Cluster.Survives; survives != nil && *survives == 0 {
		return // checkCluster already reports that the cluster cannot tolerate a node failure
	}
	for _, z := range s.Cluster.Zones {
		if z.Loss == api.ZoneLossNotSurvived {
			all.add(wholeCluster, "low-failure-tolerance", "the cluster would not survive the loss of zone %s: %s", z.Name, ZoneReasons(z))
		}
	}
}

// ZoneReasons returns, as one string, the reasons why the cluster might not survive the
// loss of z. It includes only the first four, because there may be one reason for every
// JetStream stream.
func ZoneReasons(z api.Zone) string {
	const shown = 4
	if len(z.Reasons) <= shown {
		return strings.Join(z.Reasons, "; ")
	}
	return fmt.Sprintf("%s; and %d more", strings.Join(z.Reasons[:shown], "; "), len(z.Reasons)-shown)
}

// ZoneLoss returns a short summary of whether the cluster would survive the loss of any
// single zone. It returns an empty string if there are no zones.
func ZoneLoss(zones []api.Zone) string {
	var fatal []string
	for _, z := range zones {
		if z.Loss == api.ZoneLossNotSurvived {
			fatal = append(fatal, z.Name)
		}
	}
	switch {
	case len(zones) == 0:
		return ""
	case len(fatal) > 0:
		return "would not survive the loss of zone " + strings.Join(fatal, " or ")
	case slices.ContainsFunc(zones, func(z api.Zone) bool { return z.Loss != api.ZoneLossSurvived }):
		return "unknown"
	}
	return "would survive"
}
