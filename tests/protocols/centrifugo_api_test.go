//go:build slow

package protocols

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/edge/backend/api"
	"hawser/proto/cause"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const serverAPIConfig = `
auth: {hmac_secret: "` + harness.Secret + `"}
centrifugo: {tenant: demo, api_key: ` + serverAPIKey + `}
channels:
  - {pattern: "kept:*", subscribe: allow, class: history, history_messages: 2000, presence: true}
  - {pattern: "short:*", subscribe: allow, class: history, history_messages: 2}
  - {pattern: "text:*", subscribe: allow, class: history, data: text}
  - {pattern: "live:*", subscribe: allow}
`

// TestCentrifugoAPI uses clients of hawser's own protocol, which the API reaches as well.
func TestCentrifugoAPI(t *testing.T) {
	t.Parallel()
	bearers, entries := map[string]string{}, []string{}
	for name, tenant := range map[string]string{"publisher": api.AnyTenant, "stranger": "other"} {
		bearer, key, err := api.NewKey(name, tenant, []api.Scope{api.ScopePublish})
		if err != nil {
			t.Fatal(err)
		}
		bearers[name], entries = bearer, append(entries, key.String())
	}
	backendPort := harness.FreeAddresses(t, 1)[0]
	h := harness.Start(t, harness.Setup{Config: serverAPIConfig,
		Args: []string{"--applications.listen=" + backendPort, "--applications.keys=" + strings.Join(entries, ",")}})
	testkit.Eventually(t, "the node is ready", h.Ready)
	run := func(name string, test func(serverAPI)) {
		t.Run(name, func(t *testing.T) { test(serverAPI{t, h.Edge}) })
	}
	run("script", func(a serverAPI) { a.runScript(true) })
	run("headers", serverAPI.checkHeaders)
	run("applications port", func(a serverAPI) { serverAPI{a.t, backendPort}.checkHeaders() })
	run("paging", serverAPI.checkPaging)
	run("retention", serverAPI.checkRetention)
	run("limits", serverAPI.checkLimits)
	run("keys", func(a serverAPI) { a.checkKeys(bearers) })
	run("connections", func(a serverAPI) { a.checkConnections(h) })
	for _, name := range []string{
		`hawser_app_calls_total{kind="centrifugo_publish"}`,
		`hawser_app_calls_total{kind="centrifugo_unknown"}`,
		`hawser_app_call_errors_total{code="409"}`,
	} { // error 112, whose HTTP status is 200
		if h.Metric(name) == 0 {
			t.Errorf("%s is 0", name)
		}
	}
}

// apiResult has the fields of the results of all methods.
type apiResult struct {
	Offset       uint64
	Epoch        string
	Publications []struct {
		Data   json.RawMessage
		Offset uint64
	}
	Presence map[string]struct {
		User, Client string
		ConnInfo     json.RawMessage `json:"conn_info"`
	}
	Channels map[string]struct {
		NumClients int `json:"num_clients"`
	}
	Nodes []struct {
		Name       string
		NumClients int `json:"num_clients"`
	}
}

// call runs a method that must succeed.
func (a serverAPI) call(method, format string, args ...any) apiResult {
	a.t.Helper()
	status, text := a.post("/api/"+method, fmt.Sprintf(format, args...))
	var response struct{ Result *apiResult }
	if err := json.Unmarshal([]byte(text), &response); err != nil || response.Result == nil {
		a.t.Fatalf("%s: got %d %.200s", method, status, text)
	}
	return *response.Result
}

func (a serverAPI) want(want, method, body string, headers ...string) {
	a.t.Helper()
	if got := a.summarize("/api/"+method, body, headers...); got != want {
		a.t.Errorf("%s %.100s: got %.200s, want %s", method, body, got, want)
	}
}

// batchOf returns a batch of n commands.
func batchOf(n int, command func(i int) string) string {
	commands := make([]string, n)
	for i := range commands {
		commands[i] = command(i)
	}
	return `{"commands":[` + strings.Join(commands, ",") + `]}`
}

// checkPaging reads a history that is longer than one of hawser's pages. It also shows that a batch
// publishes in order.
func (a serverAPI) checkPaging() {
	const n = 1100
	a.post("/api/batch", batchOf(n, func(i int) string {
		return fmt.Sprintf(`{"publish":{"channel":"kept:long","data":%d}}`, i)
	}))
	all := a.call("history", `{"channel":"kept:long","limit":-1}`)
	if len(all.Publications) != n || all.Offset != all.Publications[n-1].Offset {
		a.t.Fatalf("got %d publications and the offset %d, want %d and the offset of the last one",
			len(all.Publications), all.Offset, n)
	}
	since := func(i int) string {
		return fmt.Sprintf(`"since":{"offset":%d,"epoch":%q}`, all.Publications[i].Offset, all.Epoch)
	}
	for _, c := range []struct {
		options            string
		first, count, step int
	}{
		{`"limit":-1`, 0, n, 1},
		{`"limit":-1,"reverse":true`, n - 1, n, -1},
		{`"limit":1050,` + since(9), 10, 1050, 1},
		{`"limit":1050,"reverse":true,` + since(1090), 1089, 1050, -1},
		{`"limit":5,"reverse":true,` + since(2), 1, 2, -1},
		{`"limit":5,` + since(n-1), 0, 0, 1},
	} {
		page := a.call("history", `{"channel":"kept:long",%s}`, c.options)
		if len(page.Publications) != c.count || page.Offset != all.Offset {
			a.t.Errorf("%s: got %d publications and the offset %d, want %d and %d",
				c.options, len(page.Publications), page.Offset, c.count, all.Offset)
		}
		for i, p := range page.Publications {
			if want := fmt.Sprint(c.first + i*c.step); string(p.Data) != want {
				a.t.Fatalf("%s: publication %d is %s, want %s", c.options, i, p.Data, want)
			}
		}
	}
}

// checkRetention checks that a gap is reported, and that text channels hold plain text.
func (a serverAPI) checkRetention() {
	first := a.call("publish", `{"channel":"short:a","data":0}`)
	a.call("broadcast", `{"channels":["short:a","short:a","short:a","text:a"],"data":"two\nlines"}`)
	a.want(`200 {"error":{"code":112}}`, "history",
		fmt.Sprintf(`{"channel":"short:a","limit":9,"since":{"offset":%d,"epoch":%q}}`, first.Offset, first.Epoch))
	a.call("publish", `{"channel":"text:a","b64data":"InEi"}`) // "q" with its quotes
	got := a.call("history", `{"channel":"text:a","limit":9}`).Publications
	if len(got) != 2 || string(got[0].Data) != `"two\nlines"` || string(got[1].Data) != `"\"q\""` {
		a.t.Errorf("the history of a text channel is %+v", got)
	}
}

func (a serverAPI) checkLimits() {
	const exceeded = `200 {"error":{"code":106}}`
	a.want("400", "batch", batchOf(10_001, func(int) string { return "{}" }))
	for _, paging := range []string{`"limit":10`, `"cursor":"a"`, `"ordered":true`} {
		_, response := a.post("/api/presence", `{"channel":"live:a",`+paging+`}`)
		if !strings.Contains(response, `"code":108`) || !strings.Contains(response, "does not support") {
			a.t.Errorf("presence with %s: got %s, want the option to be refused", paging, response)
		}
	}
	a.want(exceeded, "broadcast", `{"data":1,"channels":[`+strings.Repeat(`"live:a",`, 10_000)+`"live:a"]}`)
	a.want(exceeded, "publish", `{"channel":"live:a","data":"`+strings.Repeat("x", 3<<19)+`"}`)

	if testkit.RaceEnabled {
		return // encoding 8 MiB of JSON would exceed the timeouts
	}
	a.call("publish", `{"channel":"kept:large","data":"%s"}`, strings.Repeat("x", 900<<10))
	_, response := a.post("/api/batch", batchOf(11, func(int) string {
		return `{"history":{"channel":"kept:large","limit":1}}`
	}))
	read, refused := strings.Count(response, `"history":`), strings.Count(response, `"code":106`)
	if read != 9 || refused != 2 {
		a.t.Errorf("%d reads of 900 KiB succeeded and %d were refused, want 9 and 2", read, refused)
	}
	// An empty result would fit, so its refusal shows that the channel was not read.
	_, response = a.post("/api/batch", batchOf(11, func(i int) string {
		return fmt.Sprintf(`{"history":{"channel":"kept:%s","limit":1}}`,
			map[bool]string{true: "large", false: "empty"}[i < 10])
	}))
	if refused := strings.Count(response, `"code":106`); refused != 2 {
		a.t.Errorf("%d reads were refused, want the one that exceeds the limit and the one after it", refused)
	}
}

func (a serverAPI) checkKeys(bearers map[string]string) {
	const publication = `{"channel":"kept:a","data":1,"user":"nobody","client":"none"}`
	a.want(`200 {"result":{"epoch":"E","offset":"N"}}`, "publish", publication, "X-API-Key", bearers["publisher"])
	for _, method := range []string{
		"subscribe", "unsubscribe", "disconnect", "refresh", "presence", "presence_stats", "history",
		"history_remove", "channels", "info",
	} {
		a.want(`200 {"error":{"code":103}}`, method, publication, "X-API-Key", bearers["publisher"])
	}
	a.want("403", "publish", publication, "X-API-Key", bearers["stranger"])
	a.want("403", "publish", publication, "X-API-Key", serverAPIKey, "Origin", "https://example.org")
}

func (a serverAPI) checkConnections(h *harness.Process) {
	t := a.t
	token := harness.MintToken(t, "--user=ann")
	var clients [5]*harness.RawClient
	var ids [5]string
	for i := range clients {
		c, reply := harness.ConnectRaw(t, h, fmt.Sprintf(`"token":%q`, token))
		clients[i], ids[i] = c, reply.Connected.Session
	}
	wantChannels := func(pattern string, want map[string]int) {
		t.Helper()
		got := map[string]int{}
		for name, c := range a.call("channels", `{"pattern":%q}`, pattern).Channels {
			got[name] = c.NumClients
		}
		if !maps.Equal(got, want) {
			t.Errorf("channels %q: got %v, want %v", pattern, got, want)
		}
	}
	wantClosed := func(i int, want cause.Code) {
		t.Helper()
		if got, _ := clients[i].Closed(); got != want {
			t.Errorf("client %d was closed with %d, want %d", i, got, want)
		}
	}

	a.call("subscribe", `{"user":"ann","channel":"kept:room.1"}`)
	a.call("subscribe", `{"user":"ann","client":%q,"channel":"live:x"}`, ids[0])
	a.call("subscribe", `{"user":"bob","client":%q,"channel":"live:x"}`, ids[1]) // not a client of bob
	a.call("subscribe", `{"client":%q,"channel":"live:x"}`, ids[1])              // not anonymous
	wantChannels("", map[string]int{"kept:room.1": 5, "live:x": 1})
	wantChannels("kept:*", map[string]int{"kept:room.1": 5})
	wantChannels("live:x", map[string]int{"live:x": 1})
	wantChannels("*:{x,y}", map[string]int{"live:x": 1})
	nodes := a.call("info", "{}").Nodes
	if len(nodes) != 1 || nodes[0].Name == "" || nodes[0].NumClients < len(clients) {
		t.Errorf("info: got %+v, want one node with %d clients", nodes, len(clients))
	}

	a.call("refresh", `{"user":"ann","client":%q,"info":{"name":"Ann"}}`, ids[0])
	testkit.Eventually(t, "presence shows all clients and the new info", func() bool {
		members := a.call("presence", `{"channel":"kept:room.1"}`).Presence
		first := members[ids[0]]
		return slices.Equal(slices.Sorted(maps.Keys(members)), slices.Sorted(slices.Values(ids[:]))) &&
			first.User == "ann" && first.Client == ids[0] && string(first.ConnInfo) == `{"name":"Ann"}`
	})
	a.want(`200 {"result":{"num_clients":5,"num_users":1}}`, "presence_stats", `{"channel":"kept:room.1"}`)
	a.call("publish", `{"channel":"live:x","data":{"n":1}}`)
	for clients[0].Next().Publication == nil {
	}
	a.call("unsubscribe", `{"user":"ann","channel":"live:x"}`)
	wantChannels("live:*", map[string]int{})

	a.call("refresh", `{"user":"ann","client":%q,"expired":true}`, ids[1])
	wantClosed(1, cause.TokenExpired)
	a.call("disconnect", `{"user":"ann","client":%q,"disconnect":{"code":4000,"reason":"return"}}`, ids[2])
	wantClosed(2, cause.TokenExpired)
	a.call("disconnect", `{"user":"ann","whitelist":[%q,%q]}`, ids[0], ids[4])
	wantClosed(3, cause.Kicked)
	a.call("refresh", `{"user":"ann","client":%q,"expire_at":%d}`, ids[4], time.Now().Unix()+1)
	wantClosed(4, cause.TokenExpired)
	a.call("disconnect", `{"user":"bob","client":%q}`, ids[0])
	wantChannels("kept:*", map[string]int{"kept:room.1": 1})
	a.call("disconnect", `{"user":"ann"}`)
	wantClosed(0, cause.Kicked)
}
