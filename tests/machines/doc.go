// Package machines tests hawser on machines with systemd, as operators run it: from
// deploy/cluster-3vm.sh to a power cut, while clients of the Go SDK count what they notice.
//
// The machines are systemd-nspawn containers with a copy on write of this machine's own system,
// or of the one in HAWSER_TEST_MACHINES_ROOT, such as debootstrap makes. They start in a second
// and need no download. All of them are in the namespaces of one process (main_linux_test.go):
// their addresses, 10.0.0.0/24, are not this machine's, and the kernel ends everything when that
// process ends.
//
//	HAWSER_TEST_MACHINES=1 go test -v ./tests/machines     what CI runs
//	HAWSER_TEST_MACHINES=all go test -v -timeout 30m ./tests/machines   every story
//
// It needs Linux, root, Debian's packages systemd-container, dbus, iproute2 and haproxy, and for
// every story curl. Disks are in memory, so that no test waits for fsync.
package machines
