// Package machines tests hawser on hosts that run systemd. The tests range from deployment
// with deploy/cluster-3vm.sh to power failures, while Go SDK clients record any disruption.
//
// The hosts are systemd-nspawn containers that use a copy-on-write overlay of the local
// system. To use another root file system, such as one created by debootstrap, set
// HAWSER_TEST_MACHINES_ROOT. The containers start in a second and need no downloads. They
// all run in the namespaces of one process (main_linux_test.go), so their subnet
// 10.0.0.0/24 is isolated from the host, and the kernel stops them when that process exits.
//
//	HAWSER_TEST_MACHINES=1 go test -tags slow -v ./tests/machines                 # the main tests
//	HAWSER_TEST_MACHINES=all go test -tags slow -v -timeout 30m ./tests/machines  # all tests, as in CI
//
// TestPackages starts from the .deb package. TestChart also needs helm, kubectl, etcd, kube-apiserver
// and kube-controller-manager, which .ci/run installs.
//
// HAWSER_TEST_UPGRADE_CLIENTS and HAWSER_TEST_UPGRADES set the size of TestMachines/LoneUpgrade.
//
// The tests require Linux, root, and the Debian packages systemd-container, dbus, iproute2,
// curl and haproxy. Disks are kept in memory so that no test
// waits for fsync.
package machines
