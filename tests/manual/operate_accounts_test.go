//go:build slow

package manual

// These blocks of operate/ and develop/ are not in a table of steps.
var _ = []bool{
	account("optional/anomalies/README.md", notExecutable("a sample report", "```text")),
	account("reference/balancers.md", runBy("tests/machines.TestManual", "```ini")),
	account("optional/xds/README.md", runBy("edge/optional/xds.TestGRPC", "xds_servers")),
	account("operate/capacity.md", runBy("tests/machines.TestManual", "sysctl", "MemoryMax")),
	account("operate/cluster.md",
		runBy("tests/operate.TestFirstCluster", "--origin", "hwj_", "sudo hawser doctor", "/v1/publish"),
		runBy("tests/machines.TestManual", "apt install", "eval", "--dir n1")),
	account("operate/console.md", notExecutable("an interactive SSH login on another machine", "ssh -L")),
	account("operate/containers.md",
		runBy("tests/install.TestContainerExamples", "docker load", "--restart", "healthcheck"),
		runBy("tests/install.TestCompose", "hawser()", "hawser doctor", "cert ca", "--force-recreate"),
		runBy("tests/install.TestCopyImage", "skopeo")),
	account("operate/install.md",
		runBy("tests/machines.TestManual", "apt install", "tar xzf", "hawser serve", "useradd"),
		runBy("tests/install.TestGoModule", "go mod edit")),
	account("operate/kubernetes.md",
		validatedBy("deploy.TestPodMonitor", "PodMonitor"),
		runBy("tests/machines.TestChart", "public_url", "helm install", "helm template", "OnDelete", "patch pvc")),
	account("reference/manual-setup.md", runBy("tests/machines.TestMachines", "cluster-3vm.sh")),
	account("reference/monitoring.md", validatedBy("tests/machines.TestManual", "CAP_BPF")),
	account("operate/nats.md", runBy("tests/core.TestExternalServerFails", "--signal ldm"),
		runBy("tests/operate.TestInitWithExternalNATS", "cluster init")),
	account("operate/balancers.md", runBy("tests/balancers.TestProxies", "```yaml", "```caddyfile", "```nginx", "```apache")),
	account("operate/tls.md", runBy("tests/machines.TestManual", "```ini"),
		runBy("tests/balancers.TestHAProxyClosesSessionsOfVanishedNode", "```haproxy")),
	account("reference/upgrades.md", runBy("tests/machines.TestManual", "SIGUSR2")),
	account("develop/nats-server.md", notExecutable("the commands change go.mod, and need another version of Go", "@VERSION", "go@1.27.0"),
		notExecutable("CI runs these tests in its own parts", "TestRegions")),
	account("develop/releasing.md", runBy("tests/install.TestReproducible", "go run ./deploy/release\n"),
		runBy("tests/install.TestRename", "-repository", "-dropreplace")),
	account("../../tests/README.md", runBy("tests/previous.TestPreviousRelease", "./tests/previous")),
}
