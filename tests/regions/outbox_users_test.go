//go:build slow

package regions

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/proto/cause"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestOutboxUsers adds every command for a user in east while west is unreachable, and restarts east
// while the rows wait.
func TestOutboxUsers(t *testing.T) {
	t.Parallel()
	db := harness.StartPostgres(t)
	p := startPair(t, setup{Config: usersConfig, Errors: harness.EvictionErrors,
		Args: []string{
			"--applications.listen=" + harness.Loopback() + ":0",
			"--applications.keys=" + strings.Join(config.Dev().Applications.Keys, ","),
			"--edge.ping_interval=4m", "--edge.pong_timeout=2m", // the clients do not read while the regions change
		}})
	s := &userStory{p, p.East.Nodes[0], p.West.Nodes[0], map[string]string{}}
	restartEast := func() {
		p.East.Crash(s.east)
		p.East.Start(s.east)
		s.east.Configure(usersConfig + fmt.Sprintf("outbox: {url: %q, tenants: [demo]}", db.URL()))
		s.east.Signal(syscall.SIGHUP)
		testkit.Eventually(t, "east runs the outbox", func() bool {
			return s.east.Metric("hawser_app_outbox_active") == 1
		})
	}
	add := func(method, fields string) {
		db.Run(t, "SELECT hawser.enqueue($1, $2)", method, `{"tenant":"demo",`+fields+`}`)
	}
	await := func(query, want string) {
		t.Helper()
		if !testkit.Poll(func() bool { return db.Text(t, query) == want }) {
			t.Fatalf("%s: got %q, want %q", query, db.Text(t, query), want)
		}
	}
	restartEast()
	p.awaitUp()
	far := map[string]visitor{}
	for _, user := range []string{"kicked", "single", "demoted", "banned", "member", "expiring"} {
		far[user] = s.connect(t, s.west, user, "")
	}
	near := s.connect(t, s.east, "member", "")
	add("send", `"user":"member","data":"to both"`)
	wantText(t, near.Next().Text, "to both")
	wantText(t, far["member"].Next().Text, "to both")
	db.AwaitEmpty(t)

	p.WAN.Cut() // east has not noticed yet when it sends the message
	add("send", `"user":"member","data":"to east"`)
	wantText(t, near.Next().Text, "to east")
	await("SELECT string_agg(method, ' ') FROM hawser.outbox_failed WHERE reason LIKE '%region west%'", "send")
	p.cut()
	p.WAN.Drop() // a connection that outlasts the partition would still deliver the unconfirmed message
	nearBanned := s.connect(t, s.east, "banned", "")
	add("disconnect", `"user":"kicked"`)
	add("disconnect", `"session":"`+far["single"].session+`"`)
	add("refresh", `"user":"demoted","new_token":true`)
	add("refresh", `"user":"expiring","expires_ms":1000`)
	add("subscribe", `"user":"member","channels":["shared.a"]`)
	add("unsubscribe", `"user":"member","channels":["shared.a"]`)
	add("unblock", `"user":"banned"`)
	add("block", `"user":"banned","for_ms":3600000`)
	nearBanned.wantClosed(t, cause.Forbidden)
	await("SELECT count(*) FILTER (WHERE params->>'region' = 'west') || '/' || count(*) FROM hawser.outbox", "8/8")

	second := time.Now().Unix()
	testkit.Eventually(t, "the next second has begun", func() bool { return time.Now().Unix() > second })
	restartEast()
	clear(s.tokens)
	var later []visitor
	for _, user := range []string{"kicked", "demoted", "expiring"} {
		later = append(later, s.connect(t, s.east, user, ""), s.connect(t, s.west, user, ""))
	}
	p.heal()
	db.AwaitEmpty(t)
	for user, code := range map[string]cause.Code{
		"kicked":   cause.Kicked,
		"single":   cause.Kicked,
		"demoted":  cause.TokenExpired,
		"expiring": cause.TokenExpired,
		"banned":   cause.Forbidden,
	} {
		far[user].wantClosed(t, code)
	}
	wantText(t, far["member"].Next().Text, `"subscribed"`)
	wantText(t, far["member"].Next().Text, `"unsubscribed"`)
	for _, v := range later {
		v.Alive()
	}
	await("SELECT count(*) FROM hawser.outbox_failed", "1")

	add("refresh", `"user":"demoted","new_token":true`)
	db.AwaitEmpty(t)
	wantText(t, p.East.run(0, "token", "lift-demand", "demo", "demoted"), "is lifted")
	s.connect(t, s.west, "demoted", "").Alive()

	p.cut()
	add("disconnect", `"user":"kicked"`)
	await("SELECT min(lane) FROM hawser.outbox", "user kicked in region west")
	p.East.run(0, "region", "unlink", "west")
	await("SELECT string_agg(method, ' ') FROM hawser.outbox_failed WHERE reason LIKE '%west%no longer linked'",
		"disconnect")
}
