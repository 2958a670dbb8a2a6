//go:build slow

package regions

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/proto/cause"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// usersConfig gives both regions the same resume secret, which must not make sessions portable.
const usersConfig = `
auth: {hmac_secret: "` + harness.Secret + `", resume_secret: "resume-` + harness.Secret + `"}
edge: {accept_rate: 0}
centrifugo: {tenant: demo}
channels:
  - {pattern: "shared.>", subscribe: token, shared: true}
  - {pattern: "local.>", subscribe: token}
  - {pattern: "log", subscribe: allow, class: history}
`

// userStory holds the state that the steps of TestUsersAcrossRegions share.
type userStory struct {
	*pair
	east, west *harness.Node
	tokens     map[string]string // by user
}

// visitor is a connected client.
type visitor struct {
	*harness.RawClient
	session, resumeToken string
	resumed              bool
}

func (s *userStory) connectCommand(t *testing.T, user, resumeToken string) string {
	if s.tokens[user] == "" {
		s.tokens[user] = harness.MintToken(t, "--user="+user)
	}
	return fmt.Sprintf(`"token":%q,"resume_token":%q`, s.tokens[user], resumeToken)
}

func (s *userStory) connect(t *testing.T, n *harness.Node, user, resumeToken string) visitor {
	t.Helper()
	c, r := harness.ConnectRaw(t, n.Process, s.connectCommand(t, user, resumeToken))
	return visitor{c, r.Connected.Session, r.Connected.ResumeToken, r.Connected.Resumed}
}

// call calls a method of the application API, which must succeed with the given response.
func (s *userStory) call(t *testing.T, n *harness.Node, method, fields, want string) {
	t.Helper()
	if got := postToAPI(t, n, "/v1/"+method, `{"tenant":"demo",%s}`, fields); got != "200 "+want {
		t.Errorf("%s %s: got %s, want %s", method, fields, got, want)
	}
}

func (v visitor) wantClosed(t *testing.T, want cause.Code) {
	t.Helper()
	if code, _ := v.Closed(); code != want {
		t.Errorf("got the close code %d, want %d", code, want)
	}
}

func TestUsersAcrossRegions(t *testing.T) {
	t.Parallel()
	p := startPair(t, setup{
		RoundTrip: 10 * time.Millisecond,
		Config:    usersConfig,
		Args: []string{
			"--applications.listen=" + harness.Loopback() + ":0",
			"--applications.keys=" + strings.Join(config.Dev().Applications.Keys, ","),
		},
	})
	s := &userStory{p, p.East.Nodes[0], p.West.Nodes[0], map[string]string{}}
	t.Run("direct messages", s.sendDirects)
	t.Run("subscriptions", s.changeSubscriptions)
	t.Run("disconnects and blocks", s.disconnectAndBlock)
	t.Run("revoked tokens", s.revokeTokens)
	t.Run("failover", s.failOver)
	s.partition(t) // the pair's methods report to this test
}

func (s *userStory) sendDirects(t *testing.T) {
	near, far := s.connect(t, s.east, "ann", ""), s.connect(t, s.west, "ann", "")
	s.call(t, s.east, "send", `"user":"ann","data":"to both"`, `{"delivered":true}`)
	wantText(t, near.Next().Text, "to both")
	wantText(t, far.Next().Text, "to both")
	s.call(t, s.east, "send", `"session":"`+far.session+`","data":"to west"`, `{"delivered":true}`)
	wantText(t, far.Next().Text, "to west")
	s.call(t, s.east, "send", `"user":"nobody","data":1`, `{"delivered":false}`)

	backend := harness.ConnectApp(t, s.east.NATS)
	wantText(t, harness.Request(t, backend, "hw.session.demo."+far.session, `"requested"`), `"delivered"`)
	wantText(t, far.Next().Text, "requested")
	wantText(t, harness.Request(t, backend, "hw.user.demo.nobody", "1"), `"gone"`)
	for i := range 20 {
		if err := backend.Publish("hw.user.demo.ann", fmt.Appendf(nil, `"#%d"`, i)); err != nil {
			t.Fatal(err)
		}
	}
	for _, v := range []visitor{near, far} {
		for i := range 20 {
			wantText(t, v.Next().Text, fmt.Sprintf(`"#%d"`, i))
		}
	}
	wantText(t, postToAPI(t, s.east, "/v1/sessions", `{"tenant":"demo","user":"ann"}`), near.session, far.session,
		`"region":"east"`, `"region":"west"`)
	near.Alive() // no duplicate has arrived
	far.Alive()
}

func (s *userStory) changeSubscriptions(t *testing.T) {
	far := s.connect(t, s.west, "bob", "")
	s.call(t, s.east, "subscribe", `"user":"bob","channels":["local.a"]`, `{"sessions":0,"refusals":[]}`)
	s.call(t, s.east, "subscribe", `"user":"bob","channels":["shared.a"]`, `{"sessions":1,"refusals":[]}`)
	subscribed := far.Next().Text
	wantText(t, subscribed, "shared.a", `"grant":"`)
	_, grant, _ := strings.Cut(subscribed, `"grant":"`)
	grant, _, _ = strings.Cut(grant, `"`)
	restore := fmt.Sprintf(`"subscribe":{"channel":"shared.a","grant":%q}`, grant)
	s.connect(t, s.east, "bob", "").Refused(403, restore)

	s.call(t, s.east, "unsubscribe", `"session":"`+far.session+`","channels":["shared.a"]`, `{"sessions":1}`)
	wantText(t, far.Next().Text, "unsubscribed")
	far.Refused(403, restore)
	s.call(t, s.east, "refresh", `"user":"bob","expires_ms":600000`, `{"sessions":2}`)
}

func (s *userStory) disconnectAndBlock(t *testing.T) {
	near, far := s.connect(t, s.east, "cy", ""), s.connect(t, s.west, "cy", "")
	s.call(t, s.east, "disconnect", `"user":"cy"`, `{"sessions":2}`)
	near.wantClosed(t, cause.Kicked)
	far.wantClosed(t, cause.Kicked)
	far = s.connect(t, s.west, "cy", far.resumeToken)
	if far.resumed {
		t.Error("a session that another region has ended was resumed")
	}
	wantText(t, postToAPI(t, s.east, "/api/disconnect", `{"user":"cy","client":%q}`, far.session), `200 {"result":{}}`)
	far.wantClosed(t, cause.Kicked)

	far = s.connect(t, s.west, "cy", "")
	s.call(t, s.east, "block", `"user":"cy","for_ms":3600000`, `{"sessions":1}`)
	far.wantClosed(t, cause.Forbidden)
	again := visitor{RawClient: harness.DialRaw(t, s.west.Process)}
	again.Send(`{"id":1,"connect":{%s}}`, s.connectCommand(t, "cy", ""))
	again.wantClosed(t, cause.Forbidden)
	s.call(t, s.west, "unblock", `"user":"cy"`, `{"blocked":true}`)
	s.connect(t, s.east, "cy", "").Alive()
}

func (s *userStory) revokeTokens(t *testing.T) {
	far := s.connect(t, s.west, "eve", "")
	s.call(t, s.east, "refresh", `"user":"eve","new_token":true`, `{"sessions":1}`)
	far.wantClosed(t, cause.TokenExpired)
	again := visitor{RawClient: harness.DialRaw(t, s.west.Process)}
	again.Send(`{"id":1,"connect":{%s}}`, s.connectCommand(t, "eve", ""))
	again.wantClosed(t, cause.TokenExpired)
	delete(s.tokens, "eve")
	s.connect(t, s.west, "eve", "").Alive()

	// for_ms does not shorten a demand.
	far = s.connect(t, s.west, "fay", "")
	s.call(t, s.east, "refresh", `"user":"fay","new_token":true,"for_ms":1`, `{"sessions":1}`)
	far.wantClosed(t, cause.TokenExpired)
	again = visitor{RawClient: harness.DialRaw(t, s.west.Process)}
	again.Send(`{"id":1,"connect":{%s}}`, s.connectCommand(t, "fay", ""))
	again.wantClosed(t, cause.TokenExpired)
}

func (s *userStory) failOver(t *testing.T) {
	for _, n := range []*harness.Node{s.east, s.west, s.west, s.west} {
		testkit.Eventually(t, "the publication is stored", func() bool {
			return strings.HasPrefix(postToAPI(t, n, "/v1/publish", `{"tenant":"demo","channel":"log","data":1}`),
				"200")
		})
	}
	old, bystander := s.connect(t, s.east, "di", ""), s.connect(t, s.east, "ann", "")
	old.Send(`{"id":2,"subscribe":{"channel":"log"}}`)
	position := old.Next().Subscribed.Position

	s.connect(t, s.west, "di", bystander.resumeToken) // the token of another user has no effect
	moved := s.connect(t, s.west, "di", old.resumeToken)
	if moved.resumed || moved.session == old.session {
		t.Error("a session was resumed in another region")
	}
	old.wantClosed(t, cause.Kicked)
	bystander.Alive()
	moved.Send(`{"id":2,"subscribe":{"channel":"log","since":%s}}`, position)
	if r := moved.Next(); r.Subscribed == nil || r.Subscribed.Recovered {
		t.Errorf("the position %s of east's local channel: got %s, want a gap", position, r.Text)
	}
	moved.Alive() // no publication was replayed
	if !s.connect(t, s.west, "di", moved.resumeToken).resumed {
		t.Error("a session was not resumed in its own region")
	}
}

func (s *userStory) partition(t *testing.T) {
	s.call(t, s.east, "block", `"user":"pardoned","for_ms":3600000`, `{"sessions":0}`)
	banned, old, near := s.connect(t, s.west, "cy", ""), s.connect(t, s.east, "di", ""), s.connect(t, s.east, "bob", "")
	s.cut()

	wantText(t, postToAPI(t, s.east, "/v1/refresh", `{"tenant":"demo","user":"eve","new_token":true}`), "503", "west")
	const missed = `"unreached":{"regions":["west"]}}`
	s.call(t, s.east, "block", `"user":"cy","for_ms":3600000`, `{"sessions":0,`+missed)
	s.call(t, s.east, "unblock", `"user":"pardoned"`, `{"blocked":true,`+missed)
	s.call(t, s.west, "block", `"user":"disputed","for_ms":3600000`, `{"sessions":0,"unreached":{"regions":["east"]}}`)
	s.call(t, s.east, "unblock", `"user":"disputed"`, `{"blocked":false,`+missed)
	s.call(t, s.east, "send", `"user":"cy","data":1`, `{"delivered":false,`+missed)
	s.call(t, s.east, "disconnect", `"user":"cy"`, `{"sessions":0,`+missed)
	s.call(t, s.east, "unsubscribe", `"user":"cy","channels":["shared.a"]`, `{"sessions":0,`+missed)
	s.call(t, s.east, "disconnect", `"session":"`+near.session+`"`, `{"sessions":1}`)
	wantText(t, harness.Request(t, harness.ConnectApp(t, s.east.NATS), "hw.user.demo.cy", "1"),
		`{"status":"unreached","regions":["west"]}`)
	for _, options := range []string{"", `,"whitelist":["other"]`} {
		wantText(t, postToAPI(t, s.east, "/api/disconnect", `{"user":"cy"%s}`, options), `"error"`, "regionwest")
	}
	s.connect(t, s.west, "di", old.resumeToken)
	old.Alive()
	banned.Alive()

	s.heal()
	banned.wantClosed(t, cause.Forbidden)
	old.wantClosed(t, cause.Kicked)
	for _, n := range []*harness.Node{s.east, s.west} {
		testkit.Eventually(t, "only cy is blocked", func() bool {
			list := postToAPI(t, n, "/v1/blocked", `{"tenant":"demo"}`)
			return strings.Contains(list, `"cy"`) && strings.Count(list, `"user"`) == 1
		})
	}
	s.connect(t, s.west, "pardoned", "").Alive()
	testkit.Eventually(t, "east counts both failovers", func() bool {
		return s.east.Metric("hawser_region_failovers_closed_total") == 2
	})
}
