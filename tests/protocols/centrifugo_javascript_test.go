//go:build slow

package protocols

import "testing"

// testCentrifugeJS runs js/centrifugo.test.js, which uses centrifuge-js with both encodings.
func testCentrifugeJS(t *testing.T, n *cfNode) {
	runNode(t, []string{"SOCKET_URL=" + n.url, "API_URL=" + n.api, "TOKEN_SECRET=" + cfSecret}, "centrifugo.test.js")
}
