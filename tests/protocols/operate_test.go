//go:build slow

package protocols

import (
	"fmt"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/edge/protocols/pusher"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestOperatorDrainsPusherClient follows a Pusher client through a sign-in and a drain, as its
// operator and another member of its presence channel see it.
func TestOperatorDrainsPusherClient(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 2, Config: `
auth: {hmac_secret: "` + harness.Secret + `", resume_secret: "resume-` + harness.Secret + `"}
pusher:
  apps: [{id: shop, key: shop, secret: shop` + pusherSecretSuffix + `}]
`})
	staying, drained, admin := c.Nodes[0], c.Nodes[1], c.Admin()
	bob := connectPusher(t, staying.Process, "shop")
	bob.join("presence-room", `{"user_id":"bob"}`)
	ann := connectPusher(t, drained.Process, "shop")
	socket, session := ann.id, pusher.SessionID(ann.id)
	ann.signIn(pusherAuth("shop", ann.id, "", "user", "", `{"id":"ann"}`), `{"id":"ann"}`)
	ann.want("pusher:signin_success")
	ann.join("presence-room", `{"user_id":"ann"}`)
	bob.want("member_added", "ann")

	found, err := admin.Sessions(t.Context(), api.SessionQuery{Tenant: "shop", User: "ann"})
	if err != nil || len(found.Sessions) != 1 || found.Sessions[0].Session != session ||
		found.Sessions[0].Protocol != "pusher" {
		t.Errorf("sessions of ann: got %+v, %v, want %s with the protocol pusher", found, err, session)
	}
	if s, err := admin.Session(t.Context(), "shop", socket); err != nil || s.Session != session {
		t.Errorf("session of the socket ID: got %+v, %v, want %s", s, err, session)
	}
	if n := drained.Metric(`hawser_actors_protocol_connections{protocol="pusher"}`); n != 1 {
		t.Errorf("the metric counts %v Pusher connections, want 1", n)
	}
	if topology, err := admin.Topology(t.Context()); err != nil || topology.Parts[0].Text != "2 pusher" {
		t.Errorf("topology: got %+v, %v, want 2 Pusher clients", topology, err)
	}

	if _, err := admin.StartDrain(t.Context(), drained.ID, api.StartDrain{}); err != nil {
		t.Fatal(err)
	}
	ann.wantClose(4200)
	dialPusher(t, drained.Process, "shop").wantClose(4100)
	ann = connectPusher(t, staying.Process, "shop")
	ann.join("presence-room", `{"user_id":"ann"}`)
	connectPusher(t, staying.Process, "shop").join("presence-room", `{"user_id":"eve"}`)
	bob.want("member_added", "eve") // there is no earlier event about ann

	var history string
	testkit.Eventually(t, "the journal has the close record", func() bool {
		a, err := admin.Autopsy(t.Context(), "shop", socket)
		history = ""
		if err == nil {
			for _, e := range a.Entries {
				history += fmt.Sprintf("%s %s %s; ", e.Event, e.Protocol, e.Cause)
			}
		}
		return strings.Contains(history, "closed")
	})
	if want := "opened pusher ; signed_in pusher ; closed pusher moved; "; history != want {
		t.Errorf("autopsy: got %q, want %q", history, want)
	}
}

// wantClose skips the events that precede the close frame, and checks its code.
func (s *pusherSocket) wantClose(code int) {
	s.t.Helper()
	event := s.want()
	for strings.HasPrefix(event, "{") {
		event = s.want()
	}
	if event != fmt.Sprint("close ", code) {
		s.t.Fatalf("got %q, want the close code %d", event, code)
	}
}
