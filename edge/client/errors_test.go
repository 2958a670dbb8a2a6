package client

import (
	"testing"

	"hawser/proto/cause"
)

func TestAnnounced(t *testing.T) {
	for _, c := range []struct {
		name string
		code uint32
		back bool
		want cause.Advice
	}{
		{"a row of the table", uint32(cause.Shutdown), true, cause.Retry},
		{"a token row", uint32(cause.TokenExpired), true, cause.Token},
		{"the server overrules retry", uint32(cause.Shutdown), false, cause.Stop},
		{"the server overrules stop", uint32(cause.Kicked), true, cause.Retry},
		{"a code of a newer server", 4999, true, cause.Retry},
		{"a code of a newer server that says stop", 4999, false, cause.Stop},
	} {
		m := disconnectMessage(cause.Code(c.code), 0).GetDisconnect()
		m.Code, m.Reconnect = c.code, c.back
		if d := disconnectErrorFromMessage(m); d.Advice != c.want || d.Code != cause.Code(c.code) {
			t.Errorf("%s: got %v with code %d, want %v with %d", c.name, d.Advice, d.Code, c.want, c.code)
		}
	}
}

// TestProxyGone verifies that close code 1001 is attributed to a proxy that was stopped or
// reloaded, because hawser never sends that code.
func TestProxyGone(t *testing.T) {
	d := newDisconnectError(cause.ClientGone, "", nil)
	if want := "client: disconnected: peer_lost (code 1001): a proxy was stopped or reconfigured"; d.Advice != cause.Retry || d.Error() != want {
		t.Errorf("got %v with advice %v, want %s", d, d.Advice, want)
	}
}
