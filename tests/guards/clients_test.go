//go:build slow

package guards

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"time"

	"hawser/edge/auth"
	"hawser/tests/testkit"
)

// clientProtocol connects the clients of an entrance.
type clientProtocol struct {
	connect  func(*cell, login) (client, outcome)
	refusals map[refusal]string // regular expressions
}

// client is a connection of any protocol.
type client interface {
	connection() *wire
	// subscribe presents a token or signature for the channel signedFor, unless that is "".
	subscribe(channel, signedFor string) outcome
}

// publisher is a client that can publish.
type publisher interface {
	publish(channel, text string) outcome
}

// reader is a client that has the commands "history" and "presence".
type reader interface {
	read(command, channel string) outcome
}

// login describes how a client connects. The function dial fills in the defaults.
type login struct {
	region        *region
	tenant, user  string
	secret        string        // signs the credentials; by default, the secret that the protocol normally uses
	lifetime      time.Duration // by default, longer than the test
	origin        string
	visitor       string // a header for the connect hook
	authorization string // the header of that name
}

func (l login) headers() []string {
	return []string{"Origin", l.origin, "X-Visitor", l.visitor, "Authorization", l.authorization}
}

// token returns a connection token, or a subscription token if a channel is given.
func (l login) token(c *cell, channel string) string {
	options := auth.MintOptions{
		Secret:  cmp.Or(l.secret, secretOf(l.tenant)),
		Tenant:  l.tenant,
		User:    l.user,
		TTL:     l.lifetime,
		Channel: channel,
	}
	if channel == "" {
		options.Subscribe, options.Publish = []string{"doc.mine.>"}, []string{"board.mine.>"}
	}
	token, err := auth.Mint(options)
	must(c.t, err)
	return token
}

func sign(secret, text string) []byte {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// commander sends the numbered commands of hawser's own protocol and of Centrifugo's.
type commander struct {
	*wire
	login
	lastID int
	sign   func(c *cell, channel string) string
}

func (k *commander) connection() *wire { return k.wire }

func (k *commander) command(format string, args ...any) outcome {
	k.cell.t.Helper()
	k.lastID++
	reply := fmt.Sprintf(`\{"id":%d\b`, k.lastID)
	return k.ask(reply, reply+`,"error"`, `{"id":%d,%s}`, k.lastID, fmt.Sprintf(format, args...))
}

// logIn returns everything that a refused client has received, including the close code.
func (k *commander) logIn() (client, outcome) {
	if k.command(`"connect":{"token":%q}`, k.sign(k.cell, "")) != "" {
		return k, k.awaitEnd()
	}
	return k, ""
}

func (k *commander) subscribe(channel, signedFor string) outcome {
	if signedFor == "" {
		return k.command(`"subscribe":{"channel":%q}`, channel)
	}
	return k.command(`"subscribe":{"channel":%q,"token":%q}`, channel, k.sign(k.cell, signedFor))
}

func (k *commander) publish(channel, text string) outcome {
	return k.command(`"publish":{"channel":%q,"data":%q}`, channel, text)
}

func (k *commander) read(command, channel string) outcome {
	if command == "history" {
		return k.command(`"history":{"channel":%q,"limit":10}`, channel)
	}
	return k.command(`%q:{"channel":%q}`, command, channel)
}

var hawserRefusals = map[refusal]string{
	denied:        `"code":403`,
	deniedLogin:   `refused by the hook`,
	badCredential: `bad_token`,
	badOrigin:     `origin`,
	blocked:       `forbidden`,
	kicked:        `kicked`,
	expired:       `token_expired`,
	overSessions:  `session_limit`,
	overLimit:     `tenant_limit`,
	overRate:      `"code":429`,
	suspended:     `tenant_suspended`,
}

var hawserSocket = &clientProtocol{refusals: hawserRefusals, connect: func(c *cell, l login) (client, outcome) {
	return (&commander{wire: openSocket(c, l, "/ws/"+l.tenant, "hawser.v1.json"), login: l, sign: l.token}).logIn()
}}

var hawserStream = &clientProtocol{refusals: hawserRefusals, connect: func(c *cell, l login) (client, outcome) {
	url := "http://" + l.region.Edge + "/ws/" + l.tenant
	w := openStream(c, http.MethodPost, url, append(l.headers(), "Accept", "application/x-ndjson")...)
	first, refused := w.await(0, `"secret"`, "")
	if refused != "" {
		return nil, refused
	}
	var stream struct{ Stream, Secret string }
	must(c.t, json.Unmarshal([]byte(first), &stream))
	w.write = func(text string) {
		// The stream reports a failure.
		post(c.t, url+"?stream="+stream.Stream, "secret="+stream.Secret+"\n"+text, l.headers()...)
	}
	return (&commander{wire: w, login: l, sign: l.token}).logIn()
}}

// follower is an EventSource. It subscribes by opening a new stream with one more channel.
type follower struct {
	*wire
	login
	channels []string
}

var hawserEvents = &clientProtocol{
	refusals: withRefusals(hawserRefusals, map[refusal]string{
		badCredential: `status 401`,
		blocked:       `forbidden|status 403.*blocked`,
	}),
	connect: func(c *cell, l login) (client, outcome) {
		f := &follower{wire: &wire{cell: c, close: func() {}}, login: l}
		return f, f.subscribe(c.unique("open."), "")
	},
}

func withRefusals(base, changed map[refusal]string) map[refusal]string {
	all := maps.Clone(base)
	maps.Copy(all, changed)
	return all
}

func (f *follower) connection() *wire { return f.wire }

func (f *follower) subscribe(channel, _ string) outcome {
	f.close()
	f.channels = append(f.channels, channel)
	f.wire = openStream(f.cell, http.MethodGet,
		"http://"+f.region.Edge+"/ws/"+f.tenant+"?channel="+strings.Join(f.channels, "&channel="),
		append(f.headers(), "Accept", "text/event-stream", "Authorization", "Bearer "+f.token(f.cell, ""))...)
	var result outcome
	for i := range f.channels { // the ID of a response is the position of its channel
		reply := fmt.Sprintf(`\{"id":%d,`, i+1)
		_, result = f.await(0, reply+`"subscribed"`, reply+`"error"`)
	}
	return result
}

var centrifugoSocket = &clientProtocol{
	refusals: map[refusal]string{
		denied:        `"code":103`,
		deniedLogin:   `close 3507`,
		badCredential: `close 3500`,
		badOrigin:     `status 403|origin`,
		blocked:       `close 3507`,
		kicked:        `close 3503`,
		expired:       `close 3005`,
		overSessions:  `close 3504`,
		overLimit:     `close 3013`,
		overRate:      `"code":111`,
		suspended:     `close 3013`,
	},
	connect: func(c *cell, l login) (client, outcome) {
		k := &commander{wire: openSocket(c, l, "/connection/websocket"), login: l, sign: l.centrifugoToken}
		if l.secret != "" { // the protocol also accepts hawser's tokens
			k.sign = l.token
		} else if c.byProxy {
			return k.logInByProxy()
		}
		return k.logIn()
	},
}

func (l login) centrifugoToken(c *cell, channel string) string {
	claims := map[string]any{"sub": l.user, "exp": time.Now().Add(cmp.Or(l.lifetime, time.Hour)).Unix()}
	if channel == "" {
		claims["hw"] = map[string]any{"sub": []string{"doc.mine.>"}}
	} else {
		claims["channel"] = channel
	}
	payload, err := json.Marshal(claims)
	must(c.t, err)
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"alg":"HS256","typ":"JWT"}`)) + "." + encode(payload)
	return text + "." + encode(sign(centrifugoSecret, text))
}

// pusherClient is a Pusher client that has signed in.
type pusherClient struct {
	*wire
	login
	socketID string
}

var socketID = regexp.MustCompile(`\d+\.\d+`)

var pusherSocket = &clientProtocol{
	refusals: map[refusal]string{
		denied:        `subscription_error.*status\\":40[13]|"code":4301`,
		deniedLogin:   `close 4009`,
		badCredential: `"code":4009`,
		badOrigin:     `close 4009.*origin`,
		blocked:       `close 4009.*forbidden|"code":4009.*blocked`,
		kicked:        `close 4009.*kicked`,
		expired:       `close 4200.*token_expired`,
		overSessions:  `close 4009.*session_limit`,
		overLimit:     `close 4100.*tenant_limit`,
		overRate:      `"code":4301.*(rate|limit)`,
		suspended:     `close 4100.*tenant_suspended`,
	},
	connect: func(c *cell, l login) (client, outcome) {
		if l.lifetime != 0 { // only a connect hook can limit the login of a Pusher client
			l.visitor = c.unique(fmt.Sprintf("brief-%d-", l.lifetime.Milliseconds()))
		}
		p := &pusherClient{wire: openSocket(c, l, "/app/"+l.tenant+"?protocol=7"), login: l}
		established, refused := p.await(0, "pusher:connection_established", "")
		if refused != "" {
			return p, refused
		}
		p.socketID = socketID.FindString(established)
		user := fmt.Sprintf(`{"id":%q}`, l.user)
		return p, p.ask("pusher:signin_success", "pusher:error",
			`{"event":"pusher:signin","data":{"auth":%q,"user_data":%q}}`, p.signature("::user::"+user), user)
	},
}

func (p *pusherClient) connection() *wire { return p.wire }

func (p *pusherClient) signature(suffix string) string {
	return fmt.Sprintf("%s:%x", p.tenant, sign(cmp.Or(p.secret, secretOf(p.tenant)), p.socketID+suffix))
}

func (p *pusherClient) subscribe(channel, signedFor string) outcome {
	signature := ""
	if signedFor != "" {
		signature = p.signature(":" + signedFor)
	}
	return p.ask("subscription_succeeded", "subscription_error",
		`{"event":"pusher:subscribe","data":{"channel":%q,"auth":%q}}`, channel, signature)
}

// publish watches the channel's history, because the protocol does not confirm a client event.
func (p *pusherClient) publish(channel, text string) (result outcome) {
	stored := func() string {
		if strings.HasPrefix(channel, "private-news.") { // has no history
			return ""
		}
		return p.cell.history(channel)
	}
	before, start := stored(), len(p.Since(0))
	p.write(fmt.Sprintf(`{"event":"client-said","channel":%q,"data":%q}`, channel, text))
	testkit.Eventually(p.cell.t, "the event is stored or refused", func() bool {
		if received := strings.Join(p.Since(start), "\n"); strings.Contains(received, "pusher:error") {
			result = outcome(received)
		}
		return result != "" || strings.Count(stored(), `"time_ms"`) > strings.Count(before, `"time_ms"`)
	})
	return result
}
