//go:build slow

package protocols

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"hawser/tests/harness"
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
