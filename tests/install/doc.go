// Package install tests each documented way to install hawser. Each test installs outside
// the source tree, starts a node, publishes a message and checks that a client receives it.
//
// The tests copy the work tree to a temporary Git repository and tag it with the version in
// edge/client/js/package.json. Git's insteadOf setting lets Go fetch that repository from a
// fictitious host.
//
// The tests compile hawser three times and contact the npm registry, so they run only with
// HAWSER_TEST_INSTALL=1, which CI sets. They require git, and also npm and Node.js for the
// JavaScript SDK, and Python with pip, setuptools and wheel for the Python SDK. The container
// image runs under podman if it is available, or in a chroot if the user is root. The test log
// shows which method was used. The Compose files are read with docker-compose, and their services
// run under podman.
//
// Each node has two goroutines: one reads its log and one waits for it to exit.
package install
