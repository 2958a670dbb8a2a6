package checkup

import (
	"slices"
	"strings"

	"hawser/cluster/admin/api"
	"hawser/cluster/health"
)

// A cause is a fault that explains other findings.
type cause struct {
	api.Cause
	Where, What, Runbook string // as in api.Finding
	isTotal              bool   // the nodes are unreachable, which explains every finding about them
	isVital              bool   // the fault affects NATS or the Raft quorum, and therefore any node
	// restated holds the findings about unreachable nodes. They say little more than the cause, so they come last.
	restated []api.Consequence
}

// anyFaultSymptoms lists the runbook sections whose findings the fault of any node can cause anywhere.
var anyFaultSymptoms = []string{"low-failure-tolerance", "a-pool-has-no-nodes", "a-node-is-not-responding",
	unhealthyRunbook, "clients-are-lost", "messages-were-lost", "traffic-is-unusual"}

// vitalSymptoms lists the sections whose findings a fault causes on the affected nodes. A vital fault can
// cause them on any node.
var vitalSymptoms = []string{
	"lost-quorum", "nats-loss", "frequent-leader-elections", behindRunbook, CoreRunbook, notReadyRunbook,
	"a-node-was-evicted", "a-node-has-stopped", "a-cluster-of-two-nodes", "api-calls-fail", "tenant-storage",
	"shared-channels-are-unavailable", "the-postgresql-outbox-lags-or-fails", LinkRunbook,
}

// regionSymptoms lists the sections whose findings a broken link to another region causes.
var regionSymptoms = []string{
	"shared-channels-are-unavailable",
	"the-postgresql-outbox-lags-or-fails",
	"api-calls-fail",
}

// Diagnose returns the causes with their consequences, followed by the problems that no cause explains.
// The arguments are further findings of the caller.
func (s State) Diagnose(more ...api.Finding) *api.Checkup {
	departed := s.adviseOnDeparted()
	s = s.withoutDeparted()
	all := append(s.Findings(), more...)
	Sort(all)
	causes := s.findFailedNodes()
	causes = append(causes, s.findDiskFaults()...)
	causes = append(causes, s.findSlowness(causes)...)
	causes = append(causes, s.findBrokenLinks(all, causes)...)
	causes = append(causes, s.findFailedServers()...)
	causes = append(causes, s.findNATSLoss()...)
	causes = slices.Concat(filter(causes, func(c cause) bool { return c.isVital }),
		filter(causes, func(c cause) bool { return !c.isVital }))
	var unexplained []api.Finding
	var recovering []string
	for _, f := range all {
		switch c := s.causeOf(f, causes); {
		case f.Runbook == SlowCoreRunbook: // findSlowness has merged the reports of all nodes
		case f.Runbook == unhealthyRunbook && s.isRecovering(f.Where):
			recovering = append(recovering, f.Where)
		case c != nil && c.isTotal && slices.Contains(c.Nodes, f.Where):
			c.restated = append(c.restated, consequenceOf(f))
		case c != nil:
			c.Consequences = append(c.Consequences, consequenceOf(f))
		default:
			unexplained = append(unexplained, f)
		}
	}
	report := &api.Checkup{Findings: []api.Finding{}, Unsure: s.Unsure(), Advice: slices.Concat(s.Advice(), s.adviseOnProbation(), departed)}
	for _, c := range causes {
		c.Consequences = append(c.Consequences, c.restated...)
		report.Findings = append(report.Findings, api.Finding{
			Where:   c.Where,
			What:    c.What,
			Runbook: c.Runbook,
			Cause:   &c.Cause,
		})
	}
	report.Findings = append(report.Findings, foldUnderRegionLink(unexplained)...)
	report.OK = len(report.Findings) == 0
	if len(recovering) > 0 {
		(*findings)(&report.Advice).add(wholeCluster, unhealthyRunbook,
			"the fault on %s has ended; the cluster is gradually restoring the reduced weight",
			abridgeNodes(recovering))
	}
	return report
}

// foldUnderRegionLink folds the symptoms of a link to another region under that link's finding, if there is one.
func foldUnderRegionLink(all []api.Finding) []api.Finding {
	isSymptom := func(f api.Finding) bool { return slices.Contains(regionSymptoms, f.Runbook) }
	i := slices.IndexFunc(all, func(f api.Finding) bool { return f.Runbook == LinkRunbook })
	if i < 0 {
		return all
	}
	all[i].Cause = new(api.Cause)
	for _, f := range filter(all, isSymptom) {
		all[i].Cause.Consequences = append(all[i].Cause.Consequences, consequenceOf(f))
	}
	return slices.DeleteFunc(all, isSymptom)
}

func consequenceOf(f api.Finding) api.Consequence {
	return api.Consequence{Where: f.Where, What: f.What, Runbook: f.Runbook}
}

// causeOf returns the cause that explains a finding, or nil. It prefers a cause on the finding's own node.
func (s State) causeOf(f api.Finding, causes []cause) *cause {
	isAutomaticFreeze := f.Runbook == "frozen-ring" && strings.HasPrefix(s.Cluster.FrozenReason, health.AutoReason)
	isCommon := isAutomaticFreeze || slices.Contains(anyFaultSymptoms, f.Runbook)
	isSymptom := isCommon || slices.Contains(vitalSymptoms, f.Runbook)
	i := slices.IndexFunc(causes, func(c cause) bool {
		if f.Runbook == NodeLinkRunbook {
			return c.explainsLink(s.nodesIn(f.What))
		}
		explainsFinding := c.isTotal || isSymptom || f.Runbook == c.Runbook
		return slices.Contains(c.Nodes, f.Where) && explainsFinding
	})
	if i < 0 {
		i = slices.IndexFunc(causes, func(c cause) bool { return c.isVital && isSymptom })
	}
	if i < 0 && isCommon && len(causes) > 0 {
		i = 0
	}
	if i < 0 {
		return nil
	}
	return &causes[i]
}

func (s State) node(id string) *api.Node {
	if i := slices.IndexFunc(s.Nodes.Nodes, func(n api.Node) bool { return n.ID == id }); i >= 0 {
		return &s.Nodes.Nodes[i]
	}
	return nil
}

func (s State) isRecovering(id string) bool {
	n := s.node(id)
	return n != nil && n.Status != nil && n.Status.Recovering && !s.HasFailed(*n) && !s.isSlowNow(id)
}

// isVital reports whether other nodes can depend on a node.
func (s State) isVital(id string) bool {
	return !s.isClientNode(id) || slices.Contains(s.voterIDs(), id)
}

func (s State) voterIDs() (ids []string) {
	for _, v := range s.Voters.Servers {
		if v.Voter {
			ids = append(ids, v.ID)
		}
	}
	return ids
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !keep(v) })
}

func idsOf(nodes []api.Node) (ids []string) {
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	return ids
}

// newCause returns a cause that is located on its node, or in the cluster if it has several nodes.
func (s State) newCause(nodes []string, runbook, what string) cause {
	c := cause{
		Cause:   api.Cause{Nodes: nodes},
		Where:   wholeCluster,
		What:    what,
		Runbook: runbook,
		isVital: slices.ContainsFunc(nodes, s.isVital),
	}
	if len(nodes) == 1 {
		c.Where = nodes[0]
	}
	return c
}
