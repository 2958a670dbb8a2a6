//go:build slow

package manual

import (
	"slices"
	"testing"
)

// TestOperateCluster sets up a cluster manually, and then maintains, grows and shrinks it.
func TestOperateCluster(t *testing.T) {
	t.Parallel()
	newOperatorSite(t, 5).follow(t, clusterSteps)
}

var _ = accountSteps("TestOperateCluster", clusterSteps)

var clusterSteps = slices.Concat(
	credentialSteps,
	memberSteps(1, "a", startStep), memberSteps(2, "b", startStep), memberSteps(3, "c", startStep),
	maintenanceSteps,
	memberSteps(4, "b", joinSteps...), memberSteps(7, "c", joinSteps...),
	coreSteps,
)

var credentialSteps = []operatorStep{{
	page:   "../reference/manual-setup",
	marker: "cert ca",
	run:    ". example >created; save_tokens created; cat admin-entries",
	want:   "ops:admin:.*,watcher:viewer:",
}}

// memberSteps writes the configuration of a machine, and runs further steps on it.
func memberSteps(node int, zone string, then ...operatorStep) []operatorStep {
	steps := append([]operatorStep{
		{file: "deploy/hawser-cluster.yml", run: "install -D -m 640 example /etc/hawser/hawser.yml"},
		{
			page:   "../reference/manual-setup",
			marker: "NODE_ID",
			swap:   []string{"node-1", "NODE_NAME", "10.0.0.1", "NODE_HOST", "ZONE=a", "ZONE=" + zone},
			run:    `sed "s/ops:admin:HASH,watcher:viewer:HASH/$(cat admin-entries)/" example >/etc/hawser/node.env`,
		},
	}, then...)
	for i := range steps {
		steps[i].node = node
	}
	return steps
}

var startStep = operatorStep{
	page:   "../reference/manual-setup",
	marker: "config check",
	swap:   []string{"systemctl enable --now hawser", "serve"},
	run:    "install_files; . example",
}

var joinSteps = []operatorStep{
	{
		page:   "../reference/manual-setup",
		marker: "token join",
		swap:   []string{"node-4", "NODE_NAME", "10.0.0.4", "NODE_HOST"},
		run:    ". variables; . example >invitation; install_files",
	},
	{
		page:   "../reference/manual-setup",
		marker: "JOIN_TOKEN",
		run: `read -r _ token <invitation; sed "s/=TOKEN/=$token/" example >>/etc/hawser/node.env
		sed -i '/^  routes:/d' /etc/hawser/hawser.yml; serve; await_ready`,
		check: "hawser node ls",
		want:  `NODE_NAME +active`,
	},
}

const explainSession = `hawser explain session acme "$(cat session)"`

var exampleSession = []string{"s-3f9c0a", `"$(cat session)"`}

var maintenanceSteps = []operatorStep{
	{
		page:   "../reference/manual-setup",
		marker: "export",
		run:    "cp example variables; await_ready",
		check:  `unset "${!HAWSER_@}"; . variables; hawser node ls`,
		want:   `( active .*){3}`,
	},
	// Delays on a busy machine must neither evict a node nor lower its weight.
	{
		check: `admin_api /v1/config/health -X PUT -H 'Content-Type: application/json' -d '{"suspect_after": 100, "jitter": false}'`,
	},
	{
		run:   "write_token acme; in_background ann await 'client sub acme news'",
		check: `hawser session ls | awk '$1 == "acme" {print $2; exit}' | tee session`,
		want:  `\w`,
	},
	{
		page:   "maintenance",
		marker: "explain session",
		swap:   exampleSession,
		want:   `placement +node-.*owners +node-.*keys that move`,
	},
	{
		page:   "maintenance",
		marker: "ring pin",
		swap:   append(exampleSession, "node-3\n", "node-3\nawait '"+explainSession+" | grep -i pinned'\n"),
		check:  explainSession + " >explained; ! grep -i pinned explained",
	},
	{
		page:   "maintenance",
		marker: "freeze",
		swap:   []string{"zone b\"\n", "zone b\"\nawait 'hawser cluster status | grep switch'\n"},
		check:  "hawser cluster status",
		want:   `frozen +yes.*frozen +no`,
	},
	{page: "maintenance", marker: "kernel update", check: "hawser node ls", want: `node-1[ *]+draining`},
	{
		page:   "monitoring",
		marker: "events",
		run:    "in_background events . example",
		check:  "cat events.log",
		want:   "node-1 is draining",
	},
	{run: "hawser node undrain node-1"},
	{page: "maintenance", marker: "token join", want: "hwj_"},
	{
		page:   "../reference/manual-setup",
		marker: "sh\nhawser cert node",
		run:    "rm pki/node-1.*; . example; install_files",
		// The node loads the files during its next handshake, so curl starts one.
		check: "curl -sk -m 5 https://10.0.0.1:8070 || true; grep 'peer certificate reloaded' node-1.log",
	},
	{page: "settings", marker: "apply /etc", shows: "```text", run: `cp /etc/hawser/hawser.yml /etc/hawser/old.yml
		sed -i '/^channels:/a\  - {pattern: "orders:*", subscribe: token, publish: refuse, class: history}' /etc/hawser/hawser.yml`,
		check: "hawser config apply /etc/hawser/old.yml; . example"},
	{page: "../reference/cluster", marker: "--yes", want: `core nodes +3 requested`},
	{page: "core-nodes", marker: "cluster core\n```", check: ". example", shows: "```text"},
}

// forceRestart skips the health checks of a restart, which fail if the test's machine is overloaded or low
// on disk space.
var forceRestart = []string{"cluster restart", "cluster restart --force"}

var coreSteps = []operatorStep{
	{page: "maintenance", marker: "rebalance", want: `sessions to move.*node-4.*outcome`},
	{
		page:   "core-nodes",
		marker: "core 5",
		want:   `5 requested.*3 requested.*VOTER\nnode-1[^\n]*\nnode-4[^\n]*\nnode-7[^\n]*\n$`,
	},
	{
		page:   "core-nodes",
		marker: "core-1",
		swap:   []string{"core-1", "node-1", "core-2", "node-2", "core-3", "node-7"},
		check:  "hawser cluster core",
		want:   `node-1 +active +a +0 [^\n]*\nnode-2`,
	},
	// After the restart of a core node, the command would watch the streams for 35 seconds.
	{
		page:   "maintenance",
		marker: "cluster restart",
		swap:   append(forceRestart, "node-1", "node-3"),
		want:   "node-3 restarted in",
	},
	{page: "maintenance", marker: "node remove", check: "hawser node ls >nodes; ! grep node-4 nodes"},
}
