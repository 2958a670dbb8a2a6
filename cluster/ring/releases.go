package ring

import (
	"fmt"

	clusterv1 "hawser/proto/cluster/v1"
)

// Nodes share a cluster only with the previous release. The state machine does not enforce this,
// because it must replay the logs of all releases. A record may also be left over from a node that
// was stopped before the whole cluster was upgraded.

const (
	// OldestMinorVersion identifies the oldest release that can run in one cluster with this one, which is 0.7.0.
	OldestMinorVersion = 7
	// OldestCommandSet is the command set of that release. The leader enables it in every cluster.
	OldestCommandSet = 5
)

// IsOutdatedVersion reports whether a version such as "v0.7.0+0123456789ab" precedes the oldest release that can run
// in one cluster with this one. It returns false for any other form of version.
func IsOutdatedVersion(version string) bool {
	var minor int
	_, err := fmt.Sscanf(version, "v0.%d.", &minor)
	return err == nil && minor < OldestMinorVersion
}

// IsOutdated reports whether n was registered by a release that cannot run in one cluster with this one.
// The oldest releases are recognized by their command sets, because they may report no usable version.
func IsOutdated(n *clusterv1.Node) bool {
	return n != nil && (n.GetCommandSet() < OldestCommandSet || IsOutdatedVersion(n.GetProgram()))
}

// OutdatedError returns the error for a node that runs such a release. It names the steps to take.
func OutdatedError(node string) error {
	return fmt.Errorf("node %s runs hawser 0.6.0 or earlier, but this release can share a cluster only with 0.7.0; "+
		"upgrade every node to 0.7.0 first, or stop all nodes and then start them with this release", node)
}

// CheckReleases returns an OutdatedError if s lists an outdated node as running.
func CheckReleases(s *clusterv1.State) error {
	for _, n := range s.GetNodes() {
		if IsUp(n) && IsOutdated(n) {
			return OutdatedError(n.GetId())
		}
	}
	return nil
}
