// Package deploy contains the files that operators need to run hawser. The files are
// included in the release archives. This package's tests verify that they are consistent with
// the binary and with each other.
//
//   - manual: the user manual.
//   - RUNBOOK.md: incident procedures, embedded as [Runbook]. A test in package cli parses
//     the commands in the runbook and in manual/operate.
//   - hawser.yml: every setting with its default, as printed by "hawser config default".
//     Run "go test ./deploy -rewrite" to regenerate it after changing config.Config.
//   - hawser-cluster.yml: an example configuration for a cluster of VMs.
//   - hawser-container.yml: the configuration of the container image.
//   - compose: Compose files for one node and for a cluster of three.
//   - release: the command that builds the archives and container images.
//   - pack.sh: a script that builds only the archive that cloud-init installs.
//   - systemd, sysctl.d, cloud-init: the files that set up a node on a VM.
//   - cluster-3vm.sh: a script that starts three nodes in network namespaces or on VMs.
//     TestPartition in package tests/faults runs it.
//   - front: example load balancer configurations.
//   - nats: the configuration of an external NATS cluster with per-tenant permissions.
//   - prometheus, grafana: alert rules and a dashboard.
//
// The package starts no goroutines and imports no other hawser package.
package deploy
