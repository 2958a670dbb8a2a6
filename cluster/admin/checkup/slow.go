package checkup

import (
	"slices"
	"strings"

	"hawser/cluster/admin/api"
	"hawser/cluster/health"
)

// SlowCoreRunbook is the anchor of the runbook section about a slow core node.
const SlowCoreRunbook = "a-core-node-is-slow"

// DescribeSlowCore returns the text with which the core nodes report a slow one.
func DescribeSlowCore(v health.SlowCore) string {
	switch {
	case v.Delay == 0:
		return "core node " + v.Node + " was slow and has given up its work; " +
			"client nodes return to it if it keeps responding promptly"
	case v.IsStalling:
		return "core node " + v.Node + " is slow because its process keeps stalling, so the other core nodes take over " +
			"its work; check the CPU, the memory and the host of its machine"
	}
	return "core node " + v.Node + " is slow because of packet loss or congestion on its network, so the other core " +
		"nodes take over its work; check its network link"
}

// slowNodeIn returns the node that a result of DescribeSlowCore names.
func slowNodeIn(what string) string {
	node, _, _ := strings.Cut(strings.TrimPrefix(what, "core node "), " ")
	return node
}

// isProbation reports whether a node's report says only that a core node was slow. That fault has ended.
func isProbation(t api.Trouble) bool {
	return t.Runbook == SlowCoreRunbook && t.What == DescribeSlowCore(health.SlowCore{Node: slowNodeIn(t.What)})
}

// adviseOnProbation explains why a core node has no client nodes.
func (s State) adviseOnProbation() (all findings) {
	if _, what := s.findSlowCore(); isProbation(api.Trouble{What: what, Runbook: SlowCoreRunbook}) {
		all.add(slowNodeIn(what), SlowCoreRunbook, "%s", what)
	}
	return all
}

// findSlowCore returns the core node that is reported as slow, and the text of that report. Nodes report it only as
// text. The node's own report is the last resort, because it may be outdated.
func (s State) findSlowCore() (node, what string) {
	for _, n := range s.Nodes.Nodes {
		if s.Reachability != nil && reportOf(s.Reachability, n.ID) == nil {
			continue // its last heartbeat may be old
		}
		for _, t := range s.troublesOf(n) {
			if t.Runbook != SlowCoreRunbook {
				continue
			}
			if node, what = slowNodeIn(t.What), t.What; node != n.ID {
				return node, what
			}
		}
	}
	return node, what
}

// isSlowNow reports whether a node still responds to the other core nodes, but so slowly that probes may time out.
func (s State) isSlowNow(id string) bool {
	node, what := s.findSlowCore()
	p := s.failedProbe(id)
	isRefused := p != nil && p.Refused
	return node != "" && node == id && !isRefused && !isProbation(api.Trouble{What: what, Runbook: SlowCoreRunbook})
}

// findSlowness returns the cause for a slow core node, unless an earlier cause concerns that node.
func (s State) findSlowness(earlier []cause) []cause {
	node, what := s.findSlowCore()
	if !s.isSlowNow(node) || slices.ContainsFunc(earlier, func(c cause) bool { return slices.Contains(c.Nodes, node) }) {
		return nil
	}
	c := s.newCause([]string{node}, SlowCoreRunbook, what)
	c.isVital = true
	return []cause{c}
}
