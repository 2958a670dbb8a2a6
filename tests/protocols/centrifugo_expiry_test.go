//go:build slow

package protocols

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

func TestCentrifugoExpiryInMilliseconds(t *testing.T) {
	t.Parallel()
	b := startCFBackend(t)
	node := harness.Start(t, harness.Setup{Config: `
auth: {leeway: 0s}
centrifugo:
  tenant: demo
  token_secret: "` + cfSecret + `"
  api_key: ` + serverAPIKey + `
  proxies: [{type: connect, url: "` + b.url + `", timeout: 30s}, {type: subscribe, url: "` + b.url + `", timeout: 30s}]
channels: [{pattern: ">", subscribe: app}]`})
	in := func(d time.Duration) int64 { return time.Now().Add(d).UnixMilli() }
	expired := cfToken(jwt.MapClaims{"sub": "ann", "exp": in(-time.Hour)})
	connect := func(token string) cfSocket {
		s := dialWith(t, cfURL(node.Edge))
		s.send(`{"id":1,"connect":{"token":%q}}`, token)
		return s
	}
	connect(expired).want(`{"id":1,"error":{"code":109,…`)

	s := connect("")
	b.answer(t, "…", fmt.Sprintf(`{"result":{"user":"ann","expire_at":%d}}`, in(-time.Hour)))
	s.want(`{"id":1,"error":{"code":110,…`)

	valid := cfToken(jwt.MapClaims{"sub": "ann", "exp": in(time.Hour)})
	s = connect(valid)
	s.want(`{"id":1,"connect":{…"expires":true,"ttl":3…`)
	s.send(`{"id":2,"refresh":{"token":%q}}`, expired)
	s.want(`{"id":2,"error":{"code":109,…`)
	s.send(`{"id":3,"subscribe":{"channel":"a"}}`)
	b.answer(t, "…", fmt.Sprintf(`{"result":{"expire_at":%d}}`, in(-time.Hour)))
	s.want(`{"id":3,"error":{"code":103,…`)
	grant := func(d time.Duration) string {
		return cfToken(jwt.MapClaims{"sub": "ann", "channel": "a", "exp": in(d)})
	}
	s.send(`{"id":4,"subscribe":{"channel":"a","token":%q}}`, grant(-time.Hour))
	s.want(`{"id":4,"error":{"code":109,…`)
	s.send(`{"id":5,"subscribe":{"channel":"a","token":%q}}`, grant(time.Hour))
	s.want(`{"id":5,"subscribe":{"expires":true,"ttl":3…`)
	s.send(`{"id":6,"sub_refresh":{"channel":"a","token":%q}}`, grant(-time.Hour))
	s.want(`{"id":6,"error":{"code":109,…`)
	serverAPI{t, node.Edge}.call("refresh", `{"user":"ann","expire_at":%d}`, in(-time.Hour))
	s.want(`{"push":{"refresh":…`, "close 3005 connection expired")

	s = connect(cfToken(jwt.MapClaims{"sub": "bob", "exp": in(5 * time.Second)}))
	s.want(`{"id":1,"connect":…`, "close 3005 connection expired")
}

func TestCentrifugoRefreshProxyAddedLater(t *testing.T) {
	t.Parallel()
	const config = `centrifugo: {tenant: demo, token_secret: "` + cfSecret + `", proxies: [%s]}`
	node := harness.Start(t, harness.Setup{Config: fmt.Sprintf(config, "")})
	p, claims := cfProxied{address: node.Edge}, jwt.MapClaims{"sub": "ann", "exp": cfIn(time.Hour)}
	earlier := p.withToken(t, claims)
	node.Configure(fmt.Sprintf(config, `{type: refresh, url: "`+startCFBackend(t).url+`"}`))
	node.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "the configuration is reloaded", func() bool {
		return node.Log.Find("configuration reloaded") != nil
	})
	later := p.withToken(t, claims)
	earlier.send(`{"id":2,"refresh":{"token":%q}}`, cfToken(claims))
	earlier.want(`{"id":2,"refresh":{"expires":true,…`)
	later.send(`{"id":2,"refresh":{"token":%q}}`, cfToken(claims))
	later.want("close 3501 …")
}
