//go:build slow

package guards

import (
	"cmp"
	"crypto/md5"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// absentConfig takes the directory of the test's files and the URL of the hooks.
const absentConfig = `
auth: {hmac_secret: "` + harness.Secret + `", resume_secret: "resume-` + harness.Secret + `"}
edge: {accept_rate: 0, ping_interval: 10m, pong_timeout: 5m, origins: ["*"], rate_messages: 0}
cluster: {placement: accept}
hooks: {url: %[2]q, timeout: 8s}
centrifugo: {tenant: ` + centrifugoTenant + `, token_secret: "` + centrifugoSecret + `"}
pusher: {cache_age: 0s, apps: [{id: pusher, key: pusher, secret_file: %[1]s/pusher.secret, client_events: true}]}
paths: [{path: raw, raw: text}]
channels:
  - {pattern: "live.>", subscribe: allow}
  - {pattern: "kept.>", subscribe: allow, class: history}
  - {pattern: "board.>", subscribe: allow, class: state}
  - {pattern: "room.>", subscribe: allow, presence: true}
  - {pattern: "presence-*", subscribe: token, presence: true}
  - {pattern: "` + saidChannel + `", subscribe: token, publish: allow, publish_to: channel, class: history}
`

// secretText starts everything that is sent after the removals.
const secretText = "secret-"

// saidChannel is the channel to which the clients publish. Pusher clients need a private channel.
const saidChannel = "private-said"

// A removal takes the access of one client away.
type removal struct {
	name     string
	entrance *entrance
	remove   func(v *victim)
	end      string // matches the end of the connection; empty if it stays open
	isSpared bool
}

// victim is the client of a removal.
type victim struct {
	*cell
	removal
	client
	user, session string
}

func callAPI(method, fields string) func(*victim) {
	return func(v *victim) {
		v.call(v.tenant, method, "%s", v.expand(fields))
	}
}

func callCentrifugo(method, fields string) func(*victim) {
	return func(v *victim) {
		response := post(v.t, "http://"+v.east.app+"/api/"+method, "{"+v.expand(fields)+"}", "X-API-Key", config.DevAppKey)
		v.wantAllowed(v.removal.name, outcomeOf(response))
	}
}

func terminate(v *victim) {
	path := "/apps/pusher/users/" + v.user + "/terminate_connections"
	query := fmt.Sprintf("auth_key=pusher&auth_timestamp=%d&auth_version=1.0&body_md5=%x", time.Now().Unix(), md5.Sum([]byte("{}")))
	signature := sign(harness.Secret, "POST\n"+path+"\n"+query)
	v.wantAllowed(path, outcomeOf(post(v.t, fmt.Sprintf("http://%s%s?%s&auth_signature=%x", v.east.Edge, path, query, signature), "{}")))
}

func (v *victim) expand(fields string) string {
	return strings.NewReplacer("USER", `"user":"`+v.user+`"`, "ID", `"`+v.session+`"`).Replace(fields)
}

var pusherMember = &entrance{tenant: "pusher", client: &clientProtocol{connect: func(c *cell, l login) (client, outcome) {
	p := &pusherClient{wire: openSocket(c, l, "/app/pusher?protocol=7"), login: l}
	established, _ := p.await(0, "pusher:connection_established", "")
	p.socketID = socketID.FindString(established)
	member := fmt.Sprintf(`{"user_id":%q}`, l.user)
	return p, p.ask("subscription_succeeded", "subscription_error",
		`{"event":"pusher:subscribe","data":{"channel":"presence-a","auth":%q,"channel_data":%q}}`,
		p.signature(":presence-a:"+member), member)
}}}

var removals = []removal{
	{"no removal", webSocket, func(*victim) {}, "", true},
	{"no removal of a Pusher client", pusher, func(*victim) {}, "", true},
	{"no removal of a raw client", rawPath, func(*victim) {}, "", true},
	{"block of an HTTP stream", httpStream, callAPI("block", `USER,"for_ms":600000`), "forbidden", false},
	{"disconnect", webSocket, callAPI("disconnect", "USER"), "kicked", false},
	{"disconnect of a session", webSocket, callAPI("disconnect", `"session":ID`), "kicked", false},
	{"disconnect with a code", rawPath, callAPI("disconnect", `USER,"code":4001,"reason":"bye"`), "close 4001.*bye", false},
	{"block", centrifugo, callAPI("block", `USER,"for_ms":600000`), "close 3507", false},
	{"new_token", webSocket, callAPI("refresh", `USER,"new_token":true`), "token_expired", false},
	{"for_ms", webSocket, callAPI("refresh", `USER,"new_token":true,"for_ms":960000`), "token_expired", false},
	{"unsubscribe", webSocket, callAPI("unsubscribe", `USER,"channels":["live.a","kept.a","board.a","room.a"]`), "", false},
	{"terminate_connections", pusher, terminate, "close 4009", false},
	{"terminate_connections of a member", pusherMember, terminate, "close 4009", false},
	{"Centrifugo's disconnect", centrifugo, callCentrifugo("disconnect", "USER"), "close 3503", false},
	{"reconnect", centrifugo, callCentrifugo("disconnect", `USER,"disconnect":{"code":4000,"reason":"again"}`), "close 4000", false},
	{"client", centrifugo, callCentrifugo("disconnect", `USER,"client":ID,"disconnect":{"code":4501,"reason":"x"}`), "close 4501", false},
	{"client of another user", centrifugo, callCentrifugo("disconnect", `"user":"other","client":ID`), "", true},
	{"in the whitelist", centrifugo, callCentrifugo("disconnect", `USER,"whitelist":[ID]`), "", true},
	{"not in the whitelist", centrifugo, callCentrifugo("disconnect", `USER,"whitelist":["other"]`), "close 3503", false},
	{"expired", centrifugo, callCentrifugo("refresh", `USER,"client":ID,"expired":true`), "close 3005", false},
	{"Centrifugo's unsubscribe", centrifugo, func(v *victim) {
		callCentrifugo("unsubscribe", `USER,"client":ID,"channel":"live.a"`)(v)
		callCentrifugo("unsubscribe", `USER,"client":ID,"channel":"kept.a"`)(v)
	}, "", false},
	{"admin kick", webSocket, func(v *victim) {
		_, err := v.east.admin.KickSession(v.t.Context(), v.tenant, v.session, "")
		must(v.t, err)
	}, "kicked", false},
}

// TestRemovalsReachAnAbsentNode removes clients while their node is stalled and evicted. They must receive nothing
// that is sent afterward, and their later commands must not run. All other clients must receive everything.
func TestRemovalsReachAnAbsentNode(t *testing.T) {
	for name, nodes := range map[string]int{"core node": 3, "client node": 4} {
		t.Run(name, func(t *testing.T) { testAbsentNode(t, nodes) })
	}
}

func testAbsentNode(t *testing.T, nodes int) {
	hookCalls := new(wsclient.Transcript)
	w, cluster := startAbsentWorld(t, nodes, harness.DefaultNATS, hookCalls)
	absent := cluster.Nodes[nodes-1]
	far := &region{Process: absent.Process}
	newCell := func(e *entrance) *cell {
		c := w.newCell(e.name, e)
		c.t = t
		t.Cleanup(c.closeAll)
		return c
	}
	var victims []*victim
	for _, r := range removals {
		victims = append(victims, connectVictim(newCell(r.entrance), r, far))
	}
	c := newCell(webSocket)
	mover := connectVictim(newCell(webSocket), removal{remove: callAPI("disconnect", "USER")}, far)

	earlierToken := login{tenant: c.tenant, user: mover.user, secret: harness.Secret}.token(c, "")

	absent.Signal(syscall.SIGSTOP)
	absent.Up = false
	cluster.AwaitDown(absent)
	for _, v := range append(victims, mover) {
		v.remove(v)
	}
	removedAt := time.Now()
	later := c.connect(login{user: mover.user, secret: harness.Secret})
	uninformed, _ := reconnect(c, w.east, earlierToken, mover.client)
	uninformed.awaitEnd()
	if got := uninformed.text(); !strings.Contains(got, "kicked") || strings.Contains(got, `"connected"`) {
		t.Errorf("a client that has left the absent node is not told of its disconnect:\n%s", got)
	}
	testkit.Eventually(t, "a new token has a later issue time", func() bool { return time.Now().Unix() > removedAt.Unix() })
	if resume(c, w.east, mover.user, mover.client) {
		t.Error("a disconnected session has resumed on another node")
	}
	sendSecrets(c, victims)
	var posting sync.WaitGroup
	defer posting.Wait()
	for _, v := range victims {
		switch {
		case v.removal.entrance == httpStream: // the request waits for the node
			posting.Go(v.sendCommands)
		case v.isSpared || v.end != "":
			v.sendCommands()
		}
	}
	absent.Signal(syscall.SIGCONT)
	absent.Up = true

	for _, v := range victims {
		if v.isSpared {
			for _, text := range []string{"live", "kept", "direct"} {
				v.wantReceived(v.client, secretText+text)
			}
		}
	}
	c.wantReceived(victims[0].client, secretText+"state")
	c.wantReceived(victims[0].client, secretText+"member")
	c.wantReceived(victims[0].client, `{"id":201,"subscribed"`)
	c.wantReceived(victims[2].client, secretText+"reply")
	for _, v := range victims {
		v.checkOutcome()
	}
	mover.connection().awaitEnd()
	cluster.AwaitRing()
	testkit.Eventually(t, "the node is ready", absent.Ready)
	for _, v := range victims {
		v.checkWrites(hookCalls)
	}
	if !resume(c, far, mover.user, later) {
		t.Error("a login right after the disconnect cannot resume")
	}
	if got := absent.Metric("hawser_node_absence_timeouts_total"); got != 0 {
		t.Errorf("the node has refused commands after %v absences", got)
	}
}

func startAbsentWorld(
	t *testing.T,
	nodes int,
	nats harness.NATSKind,
	hookCalls *wsclient.Transcript,
) (*world, *harness.Cluster) {
	hooks := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the node ignores the response to an incomplete request
		hookCalls.Record(string(body))
		response, _ := rawResponse(body)
		io.WriteString(w, cmp.Or(response, "{}"))
	}))
	t.Cleanup(hooks.Close)
	w := &world{dir: t.TempDir()}
	w.write(t, "pusher.secret", harness.Secret)
	testkit.ExpectNodes(t, nodes)
	cluster := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  3,
		NATS:   nats,
		Config: fmt.Sprintf(absentConfig, w.dir, hooks.URL),
		Errors: harness.EvictionErrors,
		Own: func(n *harness.Node) []string {
			return []string{
				"--applications.listen=" + n.Host + ":8060",
				"--applications.keys=" + strings.Join(config.Dev().Applications.Keys, ","),
			}
		},
	})
	cluster.Add(nodes - 3)
	first := cluster.Nodes[0]
	w.east = &region{Process: first.Process, admin: first.AdminClient(), app: first.Host + ":8060"}
	return w, cluster
}

var sessionID = regexp.MustCompile(`"(?:session|client)":"([\w-]+)"`)

func connectVictim(c *cell, r removal, node *region) *victim {
	v := &victim{cell: c, removal: r, user: c.unique("u")}
	v.client = c.connect(login{region: node, user: v.user, secret: harness.Secret})
	channels := []string{"live.a", "kept.a"}
	if c.entrance == webSocket {
		channels = append(channels, "board.a")
		c.wantAllowed("presence", v.client.(*commander).command(`"subscribe":{"channel":"room.a","presence":true}`))
	}
	for _, channel := range channels {
		c.awaitAllowed("the subscription to "+channel, func() outcome { return v.subscribe(channel, "") })
	}
	if p, ok := v.client.(*pusherClient); ok {
		c.awaitAllowed("the private subscription", func() outcome { return p.subscribe(saidChannel, saidChannel) })
	}
	if p, ok := v.client.(publisher); ok {
		c.awaitAllowed("a publication", func() outcome { return p.publish(saidChannel, "early") })
	}
	if match := sessionID.FindStringSubmatch(v.connection().text()); match != nil {
		v.session = match[1]
	}
	return v
}

// sendSecrets sends every kind of message. It retries while the streams elect new leaders.
func sendSecrets(c *cell, victims []*victim) {
	call := func(tenant, method, fields string) {
		c.awaitAllowed(method, func() outcome {
			return outcomeOf(post(c.t, "http://"+c.east.app+"/v1/"+method, `{"tenant":"`+tenant+`",`+fields+"}",
				"Authorization", "Bearer "+config.DevAppKey))
		})
	}
	for _, e := range []*entrance{webSocket, httpStream, pusher, centrifugo, rawPath} {
		call(e.tenant, "publish", `"channel":"live.a","data":"`+secretText+`live"`)
		call(e.tenant, "publish", `"channel":"kept.a","data":"`+secretText+`kept"`)
	}
	call(c.tenant, "update", `"channel":"board.a","ops":[{"op":"set","key":"k","data":"`+secretText+`state"}]`)
	call(c.tenant, "update", `"channel":"board.b","ops":[{"op":"set","key":"k","data":"`+secretText+`snapshot"}]`)
	c.connect(login{user: secretText + "member", secret: harness.Secret}, "room.a")
	for _, v := range victims {
		if v.isSpared || v.end != "" {
			call(v.tenant, "send", v.expand(`USER,"data":"`+secretText+`direct"`))
		}
	}
}

// sendCommands reads and writes in the client's protocol, and does not wait for the replies.
func (v *victim) sendCommands() {
	write, said := v.connection().write, "said-"+v.user
	switch v.client.(type) {
	case *pusherClient:
		write(fmt.Sprintf(`{"event":"client-said","channel":%q,"data":%q}`, saidChannel, said))
	case rawClient:
		write(fmt.Sprintf(`{"context":%q,"replies":[{"text":"%sreply"}]}`, said, secretText))
	default:
		write(fmt.Sprintf(`{"id":200,"publish":{"channel":%q,"data":%q}}`, saidChannel, said))
		write(`{"id":201,"subscribe":{"channel":"board.b"}}`)
		write(`{"id":202,"history":{"channel":"kept.a","limit":10}}`)
		write(`{"id":203,"presence":{"channel":"room.a"}}`)
	}
}

func (v *victim) checkWrites(hookCalls *wsclient.Transcript) {
	var stored string
	v.awaitAllowed("history", func() outcome {
		stored = post(v.t, "http://"+v.east.app+"/v1/history", fmt.Sprintf(`{"tenant":%q,"channel":%q}`, v.tenant, saidChannel),
			"Authorization", "Bearer "+config.DevAppKey)
		return outcomeOf(stored)
	})
	if !v.isSpared && strings.Contains(stored+strings.Join(hookCalls.Since(0), "\n"), "said-"+v.user) {
		v.t.Errorf("%s: a later message of the client has been stored or has reached the backend", v.removal.name)
	}
}

func (v *victim) checkOutcome() {
	if v.end != "" {
		v.connection().awaitEnd()
	}
	got := v.connection().text()
	switch {
	case !v.isSpared && strings.Contains(got, secretText):
		v.t.Errorf("%s: the client has received a later message:\n%s", v.removal.name, got)
	case v.end == "" && strings.Contains(got, ended), !regexp.MustCompile(v.end).MatchString(got):
		v.t.Errorf("%s: want the end %q, got:\n%s", v.removal.name, v.end, got)
	}
}

// resume logs in to a node with a new token, and with the resume token of an earlier client.
func resume(c *cell, node *region, user string, earlier client) (isResumed bool) {
	next, result := reconnect(c, node, login{tenant: c.tenant, user: user, secret: harness.Secret}.token(c, ""), earlier)
	c.wantAllowed("the login", result)
	return strings.Contains(next.text(), `"resumed":true`)
}

func reconnect(c *cell, node *region, token string, earlier client) (*commander, outcome) {
	var first struct {
		Connected struct {
			Token string `json:"resume_token"`
		}
	}
	line, _ := earlier.connection().await(0, `"resume_token"`, "")
	must(c.t, json.Unmarshal([]byte(line), &first))
	l := login{region: node, tenant: c.tenant}
	next := &commander{wire: openSocket(c, l, "/ws/"+l.tenant, "hawser.v1.json"), login: l}
	return next, next.command(`"connect":{"token":%q,"resume_token":%q}`, token, first.Connected.Token)
}
