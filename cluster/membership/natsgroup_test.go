package membership

import (
	"testing"

	"hawser/cluster/fabric/embedded"
)

func TestNodeOfUnknownServer(t *testing.T) {
	unknown := "Server name unknown at this time (peerID: " + embedded.PeerID("n2") + ")"
	for server, want := range map[string]string{"n1": "n1", unknown: "n2", "Server name unknown at this time (peerID: x)": "Server name unknown at this time (peerID: x)"} {
		if got := nodeOf(server, []string{"n1", "n2"}); got != want {
			t.Errorf("%q: got %q, want %q", server, got, want)
		}
	}
}
