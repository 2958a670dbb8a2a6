package checkup

import (
	"cmp"
	"slices"

	"hawser/cluster/admin/api"
)

// causalOrder ranks the runbook sections so that root causes are listed before their
// effects. A problem in one row can be caused only by problems in earlier rows. Sections
// that are not listed describe local causes, and they rank with the row that contains "".
var causalOrder = [][]string{
	{BrokenDiskRunbook, diskRunbook},
	{"a-node-was-evicted", "a-node-has-stopped"},
	{NodeLinkRunbook},
	{"a-node-is-not-responding"},
	{""},
	{"lost-quorum"},
	{"frozen-ring", "nats-loss", "frequent-leader-elections", behindRunbook, ReleaseRunbook},
	{"a-node-is-not-ready"},
	{CoreRunbook},
	{"low-failure-tolerance", "a-cluster-of-two-nodes", "a-node-is-unhealthy"},
	{"clients-are-turned-away", "api-calls-fail", "messages-were-lost", "slow-clients"},
	{"clients-are-lost"},
	{"traffic-is-unusual"},
}

// Sort orders findings so that causes come before their effects. Among findings of equal
// rank, those about a single node come before those about the whole cluster. The sort is
// stable.
func Sort(all []api.Finding) {
	slices.SortStableFunc(all, func(a, b api.Finding) int { return cmp.Compare(findingRank(a), findingRank(b)) })
}

func findingRank(f api.Finding) int {
	row := rowOf(f.Runbook)
	if row < 0 {
		row = rowOf("")
	}
	if f.Where == wholeCluster {
		return 2*row + 1
	}
	return 2 * row
}

func rowOf(section string) int {
	return slices.IndexFunc(causalOrder, func(row []string) bool { return slices.Contains(row, section) })
}
