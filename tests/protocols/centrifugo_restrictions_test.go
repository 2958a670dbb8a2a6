//go:build slow

package protocols

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

func TestCentrifugoNamespacesBindOtherProtocols(t *testing.T) {
	t.Parallel()
	b := startCFBackend(t)
	node := harness.Start(t, harness.Setup{Config: `
auth: {allow_anonymous: true}
centrifugo:
  tenant: demo
  proxies: [{type: publish, url: "` + b.url + `", timeout: 9s}]
  namespaces:
    - {name: shut, allow: [subscribe_for_client, subscribe_for_anonymous, history_for_client, presence_for_client]}
    - {name: open, allow: [subscribe_for_client, subscribe_for_anonymous, history_for_client, presence_for_client, history_for_anonymous, presence_for_anonymous]}
channels: [{pattern: ">", subscribe: app, publish: app, publish_to: channel, class: history, presence: true}]`})
	for channel, isOpen := range map[string]bool{"shut:a": false, "open:a": true} {
		s := dialWith(t, "ws://"+node.Edge+"/ws/demo", "Sec-WebSocket-Protocol", "hawser.v1.json")
		s.send(`{"id":1,"connect":{}}`)
		s.want(`…"connected"…`)
		s.send(`{"id":2,"publish":{"channel":%q,"data":1}}`, channel)
		b.answer(t, "…", `{"result":{"skip_history":true}}`)
		s.want(`…"code":403…skip_history…`)
		s.send(`{"id":3,"publish":{"channel":%q,"data":2}}`, channel)
		b.answer(t, "…", `{}`)
		position := regexp.MustCompile(`\{"incarnation[^}]*\}`).FindString(s.want(`…"published"…`))
		s.send(`{"id":4,"subscribe":{"channel":%q,"since":%s}}`, channel, position)
		if got := s.want(`…"subscribed"…`); strings.Contains(got, `"recovered":true`) != isOpen {
			t.Errorf("recovery: got %s", got)
		}
		for _, command := range []string{"history", "presence"} {
			s.send(`{"id":5,%q:{"channel":%q}}`, command, channel)
			if isOpen {
				s.want(`{"id":5,"` + command + `":…`)
			} else {
				s.want(`…"code":403…namespace…`)
			}
		}
	}
}

func TestCentrifugoTokenRestrictions(t *testing.T) {
	t.Parallel()
	b := startCFBackend(t)
	url := cfURL(startTranslated(t, b.config(t), t.TempDir()).Edge)
	s := dialWith(t, url)
	s.send(`{"id":1,"connect":{"token":%q}}`,
		cfToken(jwt.MapClaims{"sub": "ann", "channels": []string{"chat:a", "unknown:a"}}))
	s.want(`{"id":1,"error":{"code":102,…`)
	s = dialWith(t, url)
	s.send(`{"id":1,"connect":{"token":%q}}`, cfToken(jwt.MapClaims{"sub": "ann", "channels": []string{"chat:a"}}))
	s.want(`…"subs":{"chat:a":{}}…`)
	hidden := map[string]any{"presence": map[string]bool{"value": false}}
	s.send(`{"id":2,"subscribe":{"channel":"news:a","token":%q}}`,
		cfToken(jwt.MapClaims{"sub": "ann", "channel": "news:a", "override": hidden}))
	s.want(`…"code":103…override…`)
}

func TestCentrifugoRefreshOutlastsOutage(t *testing.T) {
	t.Parallel()
	b := startCFBackend(t)
	p := cfProxied{b, startTranslated(t, b.config(t), t.TempDir()).Edge}
	s := p.logIn(t, cfIn(3*time.Second))
	p.answer(t, "/refresh …", "502")
	p.answer(t, "/refresh …", fmt.Sprintf(`{"result":{"expire_at":%d}}`, cfIn(time.Hour)))
	p.wantRPC(t, s)
}

// cfOwnRules has a placeholder for one more rule.
const cfOwnRules = `
centrifugo:
  tenant: demo
  token_secret: "` + cfSecret + `"
  api_key: ` + serverAPIKey + `
  namespaces: [{name: "", allow: [subscribe_for_client]}]
channels:
  - {pattern: "orders:*", subscribe: allow, publish: allow, publish_to: channel}
  - {pattern: "staff:*", subscribe: app}
  %s
  - {pattern: ">", subscribe: app}`

func TestCentrifugoChannelWithItsOwnRule(t *testing.T) {
	t.Parallel()
	node := harness.Start(t, harness.Setup{Config: fmt.Sprintf(cfOwnRules, "")})
	api := serverAPI{t, node.Edge}
	logIn := func(channel string) cfSocket {
		s := dialWith(t, cfURL(node.Edge))
		s.send(`{"id":1,"connect":{"token":%q}}`, cfToken(jwt.MapClaims{"sub": "ann", "channels": []string{channel}}))
		return s
	}
	s := logIn("orders:1")
	s.want(`…"subs":{"orders:1":{}}…`)
	api.call("publish", `{"channel":"orders:1","data":1}`)
	s.want(`{"push":{"channel":"orders:1","pub":{"data":1}}}`)
	for command, want := range map[string]string{
		`"subscribe":{"channel":"orders:2"}`:        `"subscribe":{}}`,
		`"publish":{"channel":"orders:3","data":1}`: `"publish":{}}`,
		`"subscribe":{"channel":"staff:1"}`:         `"error":{"code":100,"message":"no hook…`,
		`"subscribe":{"channel":"ordres:1"}`:        `"error":{"code":102,…`,
	} {
		s.send(`{"id":2,%s}`, command)
		s.want(`{"id":2,` + want)
	}
	logIn("later:1").want(`{"id":1,"error":{"code":102,…`)
	api.want(`200 {"error":{"code":102}}`, "publish", `{"channel":"later:1","data":1}`)

	node.Configure(fmt.Sprintf(cfOwnRules, `- {pattern: "later:*", subscribe: token}`))
	node.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "the configuration is reloaded", func() bool {
		return node.Log.Find("configuration reloaded") != nil
	})
	logIn("later:1").want(`…"subs":{"later:1":{}}…`)
	api.call("publish", `{"channel":"later:1","data":1}`)
}

func TestCentrifugoClientTakesOverSubscription(t *testing.T) {
	t.Parallel()
	node := harness.Start(t, harness.Setup{Config: fmt.Sprintf(cfOwnRules, "")})
	api := serverAPI{t, node.Edge}
	s := cfProxied{address: node.Edge}.withToken(t, jwt.MapClaims{"sub": "ann", "channels": []string{"staff:login"}})
	api.call("subscribe", `{"user":"ann","channel":"staff:api"}`)
	s.want(`{"push":{"channel":"staff:api","subscribe":{}}}`)
	s.send(`{"id":2,"subscribe":{"channel":"staff:api"}}`)
	s.want(`{"id":2,"subscribe":{}}`)
	api.call("publish", `{"channel":"staff:api","data":1}`)
	s.want(`{"push":{"channel":"staff:api","pub":{"data":1}}}`)
	s.send(`{"id":3,"subscribe":{"channel":"staff:login"}}`)
	s.want(`{"id":3,"error":{"code":105,…`)
}
