package balancer

import (
	"os"
	"path/filepath"
	"time"

	"hawser/proto/textfile"
)

// Release 0.2.0 responded to the agent check with "drain" during shutdown. HAProxy stays
// in that state until an agent sends "ready". However, "ready" also cancels a drain that an
// operator has set. A node therefore sends "ready" only during the UndrainPeriod that
// follows an upgrade from that release.

// UndrainPeriod is how long a node responds to HAProxy's agent check with "ready" after an
// upgrade from release 0.2.0. It is long enough for every load balancer to run its agent
// check.
const UndrainPeriod = 30 * time.Second

// agentFile is a file in the data directory. It records the last hawser version that is
// known not to leave HAProxy in the drain state.
const agentFile = "agent-version"

// MayHaveDrained reports whether the node's previous process may have left the node in
// HAProxy's drain state. The second argument is the version of that process, or "" for a
// new node.
func MayHaveDrained(dataDir, previous string) bool {
	recorded, _ := os.ReadFile(filepath.Join(dataDir, agentFile)) // an unreadable file counts as missing
	return previous != "" && string(recorded) != previous
}

// RecordUndrained records that the given version does not leave HAProxy in the drain state.
func RecordUndrained(dataDir, version string) error {
	return textfile.Replace(filepath.Join(dataDir, agentFile), []byte(version))
}
