//go:build slow

package protocols

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// cfProxied is a server with testdata/centrifugo_proxies.json. Every credential contains "hush".
type cfProxied struct {
	*cfBackend
	address string
}

func (b *cfBackend) config(t *testing.T) string {
	return strings.ReplaceAll(harness.MustRead(t, "testdata/centrifugo_proxies.json"), "BACKEND", b.url)
}

func TestCentrifugoProxies(t *testing.T) {
	t.Parallel()
	b, dir := startCFBackend(t), t.TempDir()
	node := startTranslated(t, b.config(t), dir)
	p := cfProxied{b, node.Edge}
	p.runCommon(t)
	t.Run("nonsense", p.testNonsense)
	for _, metric := range []string{
		`hawser_hooks_failures_total{reason="invalid"}`,
		`hawser_hooks_failures_total{reason="timeout"}`,
	} {
		if node.Metric(metric) == 0 {
			t.Errorf("%s is 0", metric)
		}
	}
	t.Run("upgrade", func(t *testing.T) { p.testUpgrade(t, node) })
	if log := node.Log.String(); strings.Contains(log, "hush") || !strings.Contains(log, "proxy requests are failing") {
		t.Errorf("the log must report the failures without any credential:\n%s", log)
	}
	var stored []byte
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // the check below notices missing files
		data, _ := os.ReadFile(path)
		stored = append(stored, data...)
		return nil
	})
	if !strings.Contains(string(stored), "the-client-name") || strings.Contains(string(stored), "hush") {
		t.Error("the data directory must contain the journal, but no credential")
	}
}

// TestCentrifugoProxiesOnCentrifugo shows that the common cases expect what Centrifugo does.
func TestCentrifugoProxiesOnCentrifugo(t *testing.T) {
	b := startCFBackend(t)
	cfProxied{b, startOriginal(t, b.config(t))}.runCommon(t)
}

func (p cfProxied) runCommon(t *testing.T) {
	t.Run("connect", p.testConnect)
	t.Run("commands", p.testCommands)
	t.Run("order", p.testOrder)
	t.Run("refusals", p.testRefusals)
	t.Run("refresh", p.testRefresh)
	t.Run("namespaces", p.testNamespaces)
	t.Run("disconnect codes", func(t *testing.T) { p.wantDisconnectCodes(t, p.address) })
}

func (p cfProxied) logIn(t *testing.T, expireAt int64) cfSocket {
	t.Helper()
	s := dialWith(t, cfURL(p.address), "Cookie", "sid=hush")
	s.send(`{"id":1,"connect":{"headers":{"x-token":"hush"}}}`)
	p.answer(t, "/connect/…",
		fmt.Sprintf(`{"result":{"user":"ann","info":{"n":1},"meta":{"m":"hush"},"expire_at":%d}}`, expireAt))
	if got := s.want(`{"id":1,"connect":…`); strings.Contains(got, "expires") {
		t.Errorf("the client is asked to refresh: %s", got)
	}
	return s
}

func (p cfProxied) withToken(t *testing.T, claims jwt.MapClaims) cfSocket {
	s := dialWith(t, cfURL(p.address))
	s.send(`{"id":1,"connect":{"token":%q}}`, cfToken(claims))
	s.want(`{"id":1,"connect":…`)
	return s
}

func (p cfProxied) testConnect(t *testing.T) {
	s := dialWith(t, cfURL(p.address), "Authorization", "Bearer hush", "Cookie", "sid=hush", "X-Unlisted", "1")
	s.send(`{"id":1,"connect":{"name":"the-client-name","version":"2","data":{"s":"hush"},"headers":{"x-token":"hush","X-Trusted":"forged"}}}`)
	request := p.answer(t,
		`/connect/?key=hush [Authorization: Bearer hush] [Cookie: sid=hush] [X-Static: hush] [X-Token: hush] `+
			`{"client":"…","data":{"s":"hush"},"encoding":"json","name":"the-client-name","protocol":"json","transport":"websocket","version":"2"}`,
		`{"result":{"user":"ann","data":{"hi":1},"subs":{"chat:a":{"data":[2]}}},"error":null}`)
	s.want(`{"id":1,"connect":{` + regexp.MustCompile(`"client":"[^"]+"`).FindString(request) +
		`…"data":{"hi":1},"subs":{"chat:a":{"data":[2]}}…`)

	s = p.withToken(t, jwt.MapClaims{"sub": "bob", "meta": map[string]int{"m": 1}}) // the connect proxy is not called
	s.send(`{"id":2,"rpc":{}}`)
	p.answer(t,
		`/rpc {"client":"…","encoding":"json","meta":{"m":1},"protocol":"json","transport":"websocket","user":"bob"}`,
		`{}`)
	s.want(`{"id":2,"rpc":{}}`)
}

const cfRequestEnd = `"protocol":"json","transport":"websocket","user":"ann"}`

func (p cfProxied) testCommands(t *testing.T) {
	s := p.logIn(t, 0)
	s.send(`{"id":2,"subscribe":{"channel":"chat:b","data":{"pin":"hush"}}}`)
	p.answer(t, `/subscribe [Cookie: sid=hush] {"channel":"chat:b","client":"…","data":{"pin":"hush"},"encoding":"json","meta":{"m":"hush"},`+
		cfRequestEnd,
		`{"result":{"info":{"seat":4},"b64data":"WzFd"}}`)
	s.want(`{"id":2,"subscribe":{"data":[1]}}`)
	s.send(`{"id":3,"subscribe":{"channel":"chat:c"}}`)
	p.answer(t, "/subscribe …", fmt.Sprintf(`{"result":{"expire_at":%d}}`, cfIn(time.Hour)))
	s.want(`{"id":3,"subscribe":{"expires":true,"ttl":3…}}`)
	p.wantRPC(t, s)
	s.send(`{"id":5,"rpc":{"method":"bin:x","data":[1]}}`)
	p.answer(t, `/binary {"b64data":"WzFd","client":"…","encoding":"binary","method":"bin:x",`+cfRequestEnd,
		`{"result":{"b64data":"WzJd"}}`)
	s.want(`{"id":5,"rpc":{"data":[2]}}`)
	s.send(`{"id":6,"rpc":{"method":"slow:x"}}`)
	s.want(`{"id":6,"error":{"code":100,…"temporary":true}}`)

	reader := p.logIn(t, 0)
	reader.send(`{"id":2,"subscribe":{"channel":"chat:b"}}`)
	p.answer(t, "/subscribe …", `{}`)
	reader.want(`{"id":2,"subscribe":{}}`)
	s.send(`{"id":7,"publish":{"channel":"chat:b","data":"rude"}}`)
	p.answer(t, `/publish {"channel":"chat:b","client":"…","data":"rude","encoding":"json",`+cfRequestEnd,
		`{"result":{"data":"polite","tags":{"a":"b"}}}`)
	reader.want(`{"push":{"channel":"chat:b","pub":{"data":"polite","info":{"user":"ann","client":"…","conn_info":{"n":1},"chan_info":{"seat":4}},"tags":{"a":"b"}}}}`)
}

func (p cfProxied) testOrder(t *testing.T) {
	for _, command := range []string{"rpc", "publish"} {
		s, lines := p.logIn(t, 0), ""
		for i := range 12 {
			lines += fmt.Sprintf(`{"id":%d,%q:{"channel":"chat:o","data":%d}}`+"\n", i+2, command, i)
		}
		s.send("%s", strings.TrimSpace(lines))
		for i := range 12 {
			p.answer(t, fmt.Sprintf(`…"data":%d,…`, i), "{}")
			s.want(fmt.Sprintf(`{"id":%d,%q:{}}`, i+2, command))
		}
	}
}

func (p cfProxied) wantRPC(t *testing.T, s cfSocket) {
	s.send(`{"id":4,"rpc":{"method":"cart/add","data":7}}`)
	p.answer(t, `/rpc [Cookie: sid=hush] [X-Token: hush] {"client":"…","data":7,"encoding":"json","meta":{"m":"hush"},"method":"cart/add",`+
		cfRequestEnd, `{"result":{"data":8}}`)
	s.want(`{"id":4,"rpc":{"data":8}}`)
}

// wantOutcomes gives each response to each kind of command, and checks what the client receives.
func (p cfProxied) wantOutcomes(t *testing.T, outcomes map[string]string, commands ...string) {
	if commands == nil {
		commands = []string{
			`"connect":{}`,
			`"subscribe":{"channel":"chat:a"}`,
			`"publish":{"channel":"chat:a","data":1}`,
			`"rpc":{"method":"m"}`,
		}
	}
	for response, want := range outcomes {
		for _, command := range commands {
			t.Run(command+response, func(t *testing.T) {
				s := dialWith(t, cfURL(p.address))
				if command != `"connect":{}` {
					s = p.logIn(t, 0)
				}
				s.send(`{"id":9,%s}`, command)
				p.answer(t, "…", response)
				s.want(want)
			})
		}
	}
}

const cfInternalError = `{"id":9,"error":{"code":100,…"temporary":true}}`

func (p cfProxied) testRefusals(t *testing.T) {
	p.wantOutcomes(t, map[string]string{
		`{"error":{"code":103,"message":"no"},"result":{}}`:       `{"id":9,"error":{"code":103,"message":"no"}}`,
		`{"error":{"code":422,"message":"no"}}`:                   `{"id":9,"error":{"code":422,"message":"no"}}`,
		`{"error":{"code":1001,"message":"no","temporary":true}}`: `{"id":9,"error":{"code":1001,"message":"no","temporary":true}}`,
		`{"disconnect":{"code":4501,"reason":"banned"}}`:          "close 4501 banned",
		`{"disconnect":{"code":4000,"reason":"again"}}`:           "close 4000 again",

		"500":           cfInternalError,
		"403":           cfInternalError,
		"<html>hush":    cfInternalError,
		"":              cfInternalError,
		`{"result":[]}`: cfInternalError,
	})
	p.wantOutcomes(t, map[string]string{
		"401": "close 4503 who are you",
		"{}":  "close 3501 bad request",

		`{"result":{"user":42}}`:                  cfInternalError,
		`{"result":{"user":"ann","expire_at":1}}`: `{"id":9,"error":{"code":110,"message":"expired"}}`,
	}, `"connect":{}`)
}

// testNonsense covers responses for which hawser is stricter than Centrifugo.
func (p cfProxied) testNonsense(t *testing.T) {
	outcomes := map[string]string{}
	for _, response := range []string{
		"null",
		"302",
		`{"detail":"hush"}`,
		`{"error":{"code":103},"error":null,"result":{}}`,
		`{"result":{"override":{"presence":{"value":false}}}}`,
		`{"result":{"subs":{"chat:a":{"override":{"join_leave":{}}}}}}`,
		`{"disconnect":{"code":1005}}`,
		`{"result":{"server_tags_filter":{"key":"a"}}}`,
	} {
		outcomes[response] = cfInternalError
	}
	p.wantOutcomes(t, outcomes)
}

func (p cfProxied) testRefresh(t *testing.T) {
	s := p.logIn(t, cfIn(3*time.Second))
	p.answer(t, `/refresh [Cookie: sid=hush] {"client":"…","encoding":"json","meta":{"m":"hush"},`+cfRequestEnd,
		fmt.Sprintf(`{"result":{"expire_at":%d,"meta":{"m":2}}}`, cfIn(7*time.Second)))
	p.answer(t, `/refresh …"meta":{"m":2}…`, `{"result":{"expired":true}}`)
	s.want("close 3005 connection expired")

	s = p.logIn(t, cfIn(3*time.Second))
	p.answer(t, "/refresh …", `{"result":{}}`)
	s.want("close 3005 connection expired")
}

func (p cfProxied) testNamespaces(t *testing.T) {
	ann, nobody := p.logIn(t, 0), p.withToken(t, jwt.MapClaims{})
	for _, c := range []struct {
		s                cfSocket
		command, channel string
		code             int
	}{
		{ann, "subscribe", "chat:x#bob,ann", 0},
		{ann, "subscribe", "chat:x#bob", 103},
		{ann, "subscribe", "chat:#ann#bob", 103},
		{ann, "subscribe", "$chat:x", 103},
		{ann, "subscribe", "other:x", 102},
		{ann, "subscribe", "plain", 103},
		{ann, "subscribe", "news:A", 107},
		{nobody, "subscribe", "news:a", 103},
		{ann, "subscribe", "news:a", 0},
		{ann, "history", "news:a", 103},
		{ann, "presence", "news:a", 103},
		{ann, "presence_stats", "news:a", 103},
		{ann, "publish", "news:b", 103},
	} {
		c.s.send(`{"id":2,%q:{"channel":%q,"data":1}}`, c.command, c.channel)
		if c.code == 0 {
			c.s.want(`{"id":2,"` + c.command + `":…`)
		} else {
			c.s.want(fmt.Sprintf(`{"id":2,"error":{"code":%d,…`, c.code))
		}
	}
}

func (p cfProxied) wantDisconnectCodes(t *testing.T, apiAddress string) {
	for _, code := range []int{4501, 4000} {
		s := p.withToken(t, jwt.MapClaims{"sub": "eve"})
		body := fmt.Sprintf(`{"user":"eve","disconnect":{"code":%d,"reason":"signed in elsewhere"}}`, code)
		response, err := http.Post("http://"+apiAddress+"/api/disconnect?api_key=the+key+of+the+HTTP+API",
			"application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		s.want(fmt.Sprintf("close %d signed in elsewhere", code))
	}
}

// testUpgrade checks that the next process has a connection's headers and meta, and renews its login.
func (p cfProxied) testUpgrade(t *testing.T, node *harness.Process) {
	if runtime.GOOS != "linux" || testkit.RaceEnabled {
		t.Skip("an in-place upgrade requires Linux, and has time limits that a node with the race detector can miss")
	}
	s := p.logIn(t, cfIn(20*time.Second))
	harness.MustRun(t, "node", "upgrade", "--admin=http://"+node.Admin)
	p.answer(t, `/refresh [Cookie: sid=hush] …"meta":{"m":"hush"}…`,
		fmt.Sprintf(`{"result":{"expire_at":%d}}`, cfIn(time.Hour)))
	p.wantRPC(t, s)
}

func TestOpaqueCredentials(t *testing.T) {
	t.Parallel()
	b := startCFBackend(t)
	node := harness.Start(t, harness.Setup{Config: `
centrifugo: {tenant: demo}
hooks: {url: "` + b.url + `", connect: true, timeout: 9s, headers: [X-Token, authorization]}`})
	const bearer = `"headers":[{"name":"authorization","value":"Bearer 1|hush"}]`
	for _, c := range []struct{ header, command, want string }{
		{"", `"data":{"s":"hush"}`, `"data":{"s":"hush"}`},
		{"", `"headers":{"x-token":"hush","X-Unlisted":"1"}`, `"client_headers":[{"name":"X-Token","value":"hush"}]`},
		{"", `"token":"1|hush"`, bearer},
		{"Bearer 1|hush", "", bearer},
		{"Token hush", "", `"value":"Token hush"`},
	} {
		s := dialWith(t, cfURL(node.Edge), "Authorization", c.header)
		s.send(`{"id":1,"connect":{%s}}`, c.command)
		b.answer(t, "/connect {…"+c.want+"…", `{"user":"ann"}`)
		s.want(`{"id":1,"connect":…`)
	}
	s := dialWith(t, cfURL(node.Edge))
	s.send(`{"id":1,"connect":{"token":%q}}`, cfToken(jwt.MapClaims{"sub": "ann"}))
	s.want("close 3500 …") // a JWT is verified, and the node has no key for it

	s = dialWith(t, "ws://"+node.Edge+"/ws/demo", "Sec-WebSocket-Protocol", "hawser.v1.json")
	s.send(`{"id":1,"connect":{"token":"1|hush"}}`)
	b.answer(t, "/connect {…"+bearer+"…", `{"user":"ann","expires_ms":3600000}`)
	s.want(`…"connected":…"user":"ann"…`)
	for response, want := range map[string]string{
		`{"user":"bob"}`: `…"code":403…`,
		`{}`:             `…"code":403…`,
		`{"user":"ann"}`: `…"refreshed"…`,
	} {
		s.send(`{"id":2,"refresh":{"token":"2|hush"}}`)
		b.answer(t, `/connect {…"Bearer 2|hush"…`, response)
		s.want(want)
	}
}
