//go:build slow

package differential

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

const (
	actionsPerScript = 30
	slots            = 3  // connections that are open at the same time
	burstSize        = 40 // well above the default of edge.max_rpc_in_flight
)

// A script generates the steps of one seed. Its choices depend only on the seed and on Centrifugo's replies.
type script struct {
	*comparison
	dice
	tag         string // part of every channel and user, so that scripts can share servers
	channels    []string
	connections int
}

func newScript(c *comparison) *script {
	c.purged, c.refreshed = map[string]bool{}, map[string]bool{}
	s := &script{comparison: c, dice: dice{rand.New(rand.NewPCG(uint64(c.seed), 2))}, tag: fmt.Sprintf("s%dx", c.seed)}
	for i := range 3 {
		s.channels = append(s.channels, fmt.Sprint(pick(s.dice, c.config.prefixes...), s.tag, i))
	}
	return s
}

func (s *script) run() {
	for range actionsPerScript {
		slot := s.IntN(slots)
		i := slices.IndexFunc(s.clients, func(c *client) bool { return c.slot == slot })
		if i < 0 {
			s.connect(slot)
			continue
		}
		pick(s.dice, s.subscribe, s.subscribe, s.subscribe, s.subscribe, s.unsubscribe, s.publish, s.publish, s.read,
			s.read, s.call, s.burst,
			s.refresh, s.missPublications, s.missPublications, s.reconnect, s.publishByAPI, s.readByAPI, s.readByAPI,
			s.manageByAPI)(s.clients[i])
	}
	s.finish()
}

func (s *script) drawUser() string { return pick(s.dice, s.tag+"ann", s.tag+"ann", s.tag+"bob", "") }

func (s *script) drawChannel() string {
	usual := pick(s.dice, s.channels...)
	if s.chance(80) {
		return usual
	}
	return pick(s.dice, "$"+usual, usual+"#"+s.tag+"ann", usual+"#"+s.tag+"eve,"+s.tag+"bob", usual+"é", usual+"A.b:c",
		"unknown:"+s.tag, "unknown:"+s.tag, "")
}

// drawOwnChannel prefers the channels to which the client is subscribed.
func (s *script) drawOwnChannel(c *client) string {
	if len(c.channels) == 0 || s.chance(25) {
		return s.drawChannel()
	}
	return pick(s.dice, slices.Sorted(maps.Keys(c.channels))...)
}

func (s *script) drawData() any {
	return pick[any](s.dice, object{"n": s.IntN(1000)}, object{"n": s.IntN(1000)}, "<é>", "", 0,
		false, object{}, []int{})
}

// maybe sets a field with the given probability.
func (s *script) maybe(percent int, o object, key string, value any) {
	if s.chance(percent) {
		o[key] = value
	}
}

func inOneHour() int64 { return time.Now().Add(time.Hour).Unix() }

// sign returns a token that is usually valid.
func (s *script) sign(claims object) string {
	secret := tokenSecret
	s.maybe(30, claims, "exp", inOneHour())
	s.maybe(30, claims, "info", object{"from": "token"})
	s.maybe(4, claims, "exp", 1000)
	if s.chance(4) {
		secret = "another secret"
	}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims(claims)).SignedString([]byte(secret))
	if err != nil {
		s.t.Fatal(err)
	}
	return token
}

// drawResponse returns a response that usually has the given result. needsBody is true if hawser accepts an
// approval only from a backend that has received the request's body.
func (s *script) drawResponse(result object, needsBody bool) response {
	r := response{Body: encode(object{"result": result})}
	if s.chance(25) {
		r = pick(s.dice,
			response{Body: `{"error":{"code":1001,"message":"members only"}}`},
			response{Body: `{"error":{"code":1002,"message":"later","temporary":true}}`},
			response{Body: `{"error":{"code":103,"message":"permission denied"},"result":{}}`},
			response{Body: `{"disconnect":{"code":4502,"reason":"go away"}}`},
			response{Body: `{}`}, response{Body: `{"result":null}`}, response{Body: `<html>`}, response{},
			response{Status: http.StatusUnauthorized}, response{Status: http.StatusForbidden},
			response{Status: http.StatusCreated, Body: r.Body}, response{Status: http.StatusInternalServerError})
	}
	if s.chance(15) {
		r.Redirect = pick(s.dice, http.StatusTemporaryRedirect, http.StatusPermanentRedirect, http.StatusFound)
		r.ToOtherHost = s.chance(40)
	}
	hasResult := r.Body == encode(object{"result": result})
	isEmptyApproval := r.Body == `{}` || r.Body == `{"result":null}`
	isUninformed := hasResult && needsBody
	differsAfter302 := isUninformed || isEmptyApproval
	if r.Redirect == http.StatusFound && differsAfter302 { // see differences
		r.Redirect = http.StatusTemporaryRedirect
	}
	return r
}

// fixed returns parameters that are the same on both sides.
func fixed(params ...object) func(*side) []object { return func(*side) []object { return params } }

func (s *script) connect(slot int) {
	s.connections++
	c := &client{
		name:     fmt.Sprint("conn", s.connections),
		slot:     slot,
		user:     s.drawUser(),
		channels: map[string]bool{},
		byAPI:    map[string]bool{},

		withdrawn: map[string]bool{},
	}
	params, login := object{}, object{}
	s.maybe(50, params, "name", "js")
	s.maybe(30, params, "version", "1.0")
	s.maybe(30, params, "data", s.drawData())
	s.maybe(40, params, "headers", object{"x-token": "secret"})
	s.maybe(40, login, "meta", object{"role": "member"})
	channel := s.drawChannel()
	isListed := channel != "" && s.chance(30)
	if isListed {
		login["channels"] = []string{channel}
	}
	result := maps.Clone(login)
	result["user"], login["sub"] = c.user, c.user
	s.maybe(30, result, "info", object{"from": "proxy"})
	s.maybe(30, result, "data", s.drawData())
	s.maybe(30, result, "expire_at", inOneHour())
	answer := s.drawResponse(result, c.user == "")
	switch {
	case s.chance(55), !s.config.hasConnectProxy && s.chance(70):
		params["token"] = s.sign(login)
	case !s.config.hasConnectProxy || answer.Body != encode(object{"result": result}):
		c.user, isListed = "", false
	}
	recovers := isListed && s.theirs.positions[positionKey(slot, channel)] != nil
	s.theirs.dial(c)
	s.ours.dial(c)
	s.clients = append(s.clients, c)
	s.do(&step{client: c, method: "connect", channel: channel, response: answer, params: func(side *side) []object {
		if recovers {
			params["subs"] = object{channel: side.recovering(slot, channel)}
		}
		return []object{params}
	}})
	hasProxyChannels := params["token"] == nil && len(c.channels) > 0
	c.hasListedChannels = isListed || hasProxyChannels
}

func (s *script) reconnect(c *client) {
	s.log = append(s.log, c.name+" closes its socket")
	s.drop(c)
	s.connect(c.slot)
}

func (s *script) subscribe(c *client) { s.subscribeTo(c, s.drawChannel(), s.chance(25)) }

func (s *script) subscribeTo(c *client, channel string, recovers bool) {
	if c.channels[channel] && c.byAPI[channel] { // see differences
		s.unsubscribeFrom(c, channel)
	}
	params, result := object{"channel": channel}, object{}
	s.maybe(40, params, "join_leave", true)
	s.maybe(30, params, "recoverable", true)
	s.maybe(20, params, "data", s.drawData())
	if s.chance(25) {
		claims := object{"sub": c.user, "channel": channel}
		s.maybe(5, claims, pick(s.dice, "sub", "channel", "client"), "other")
		params["token"] = s.sign(claims)
	}
	s.maybe(30, result, "info", object{"seat": 1})
	s.maybe(30, result, "data", s.drawData())
	s.maybe(20, result, "expire_at", inOneHour())
	s.do(&step{
		client:   c,
		method:   "subscribe",
		channel:  channel,
		response: s.drawResponse(result, true),
		params: func(side *side) []object {
			if !recovers {
				return []object{params}
			}
			withPosition := side.recovering(c.slot, channel)
			maps.Copy(withPosition, params)
			return []object{withPosition}
		},
	})
}

func (s *script) unsubscribe(c *client) { s.unsubscribeFrom(c, s.drawOwnChannel(c)) }

func (s *script) unsubscribeFrom(c *client, channel string) {
	s.do(&step{client: c, method: "unsubscribe", channel: channel, params: fixed(object{"channel": channel})})
}

// missPublications lets a client miss about as many publications as the history retains.
func (s *script) missPublications(c *client) {
	channel := s.drawOwnChannel(c)
	if c.channels[channel] {
		s.unsubscribeFrom(c, channel)
	}
	size := historySize(s.config.namespaceOf(channel))
	for i := range pick(s.dice, 0, 1, size, size, size+1) {
		if s.chance(40) { // another channel in the same stream makes hawser's offsets jump
			s.api("publish", channel+"other", object{"data": i})
		}
		s.api("publish", channel, object{"data": i})
	}
	if slices.Contains(s.clients, c) {
		s.subscribeTo(c, channel, true)
	}
}

func (s *script) publish(c *client) {
	channel, result := s.drawOwnChannel(c), object{}
	params := object{"channel": channel}
	s.maybe(92, params, "data", s.drawData())
	s.maybe(30, result, "data", s.drawData())
	s.maybe(20, result, "tags", object{"by": "proxy"})
	answer := s.drawResponse(result, true)
	s.do(&step{client: c, method: "publish", channel: channel, params: fixed(params), response: answer})
}

// drawHistoryQuery returns the parameters of a history command of either a client or the API.
func (s *script) drawHistoryQuery(slot int, channel string) func(*side) []object {
	limit, reverse, hasPosition := pick(s.dice, -1, -1, 0, 1, 2), s.chance(30), s.chance(30)
	hasPosition = hasPosition && s.theirs.positions[positionKey(slot, channel)]["offset"] != nil
	return func(side *side) []object {
		params := object{"channel": channel, "limit": limit, "reverse": reverse}
		if hasPosition {
			params["since"] = side.positions[positionKey(slot, channel)]
		}
		return []object{params}
	}
}

func (s *script) read(c *client) {
	channel := s.drawOwnChannel(c)
	st := &step{
		client:  c,
		method:  pick(s.dice, "history", "history", "presence", "presence_stats"),
		channel: channel,
		params:  fixed(object{"channel": channel}),
	}
	if st.method == "history" {
		st.params = s.drawHistoryQuery(c.slot, channel)
	}
	s.do(st)
}

func (s *script) call(c *client) {
	params := object{"method": pick(s.dice, "load", "", "cart:add", "cart:a/b", "shut:x", "unknown:x")}
	result := object{}
	s.maybe(80, params, "data", s.drawData())
	s.maybe(70, result, "data", s.drawData())
	s.do(&step{client: c, method: "rpc", params: fixed(params), response: s.drawResponse(result, false)})
}

func (s *script) burst(c *client) {
	st := &step{
		client:   c,
		method:   pick(s.dice, "rpc", "history", "publish"),
		channel:  pick(s.dice, s.channels...),
		response: response{Body: `{"result":{}}`},
	}
	var all []object
	for i := range burstSize {
		all = append(all, map[string]object{
			"rpc":     {"method": "cart:add", "data": i},
			"history": {"channel": st.channel, "limit": 1},
			"publish": {"channel": st.channel, "data": i},
		}[st.method])
	}
	st.params = fixed(all...)
	s.do(st)
}

func (s *script) refresh(c *client) {
	claims := object{"sub": c.user}
	s.maybe(10, claims, "sub", "other")
	s.maybe(30, claims, "meta", object{"role": "refreshed"})
	s.refreshed[c.name] = true
	s.do(&step{client: c, method: "refresh", params: fixed(object{"token": s.sign(claims)})})
}

func (s *script) api(method, channel string, params object) object {
	params["channel"] = channel
	return s.do(&step{method: method, channel: channel, params: fixed(params)})
}

func (s *script) publishByAPI(c *client) {
	channel, params := s.drawOwnChannel(c), object{}
	s.maybe(92, params, "data", s.drawData())
	s.maybe(25, params, "tags", object{"by": "api"})
	if historySize(s.config.namespaceOf(channel)) > 0 {
		s.maybe(30, params, "idempotency_key", "key")
	}
	switch s.IntN(4) {
	case 0:
		delete(params, "idempotency_key")
		params["channels"] = slices.Compact([]string{channel, s.drawChannel()})
		s.do(&step{method: "broadcast", params: fixed(params)})
	case 1:
		params["channel"] = channel
		commands := []object{{"publish": params}, {"history": object{"channel": channel, "limit": -1}}}
		s.do(&step{method: "batch", channel: channel, params: fixed(object{"commands": commands})})
	default:
		s.api("publish", channel, params)
	}
}

func (s *script) readByAPI(c *client) {
	switch channel := s.drawOwnChannel(c); s.IntN(5) {
	case 0, 1:
		s.do(&step{method: "history", channel: channel, params: s.drawHistoryQuery(c.slot, channel)})
	case 2, 3:
		s.api(pick(s.dice, "presence", "presence_stats"), channel, object{})
	default:
		s.do(&step{method: "channels", params: fixed(object{"pattern": "*" + s.tag + "*"})})
	}
}

func (s *script) manageByAPI(c *client) {
	st := &step{
		method:  pick(s.dice, "subscribe", "subscribe", "unsubscribe", "disconnect", "history_remove"),
		channel: s.drawChannel(),
	}
	params := object{"user": c.user, "channel": st.channel}
	switch st.method {
	case "subscribe":
		st.isRepeat = c.channels[st.channel]
		s.maybe(40, params, "data", s.drawData())
	case "unsubscribe":
		c.withdrawn[st.channel] = true
	case "disconnect":
		st.closes = []*client{c}
		s.maybe(50, params, "disconnect", object{"code": pick(s.dice, 4000, 4500), "reason": "goodbye"})
	case "history_remove":
		s.purged[st.channel] = true
	}
	if st.channel == "" && st.method == "unsubscribe" { // hawser does not support this form
		return
	}
	st.params = func(side *side) []object {
		params["client"] = side.idOf(c)
		return []object{params}
	}
	s.do(st)
}
