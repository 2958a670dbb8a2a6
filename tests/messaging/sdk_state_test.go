//go:build slow

package messaging

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"

	"hawser/cluster/admin/api"
	"hawser/edge/client"
	"hawser/edge/client/app"
	"hawser/edge/node/config"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const sdkChannels = `
auth: {allow_anonymous: true}
channels:
  - {pattern: 'board.>', class: state, subscribe: allow, publish: allow, presence: true}
  - {pattern: 'answer.>', class: state, subscribe: allow}
  - {pattern: 'inbox.>', class: state, subscribe: token}
  - {pattern: 'team.>', class: state, subscribe: token, publish: token}
  - {pattern: 'doc.>', class: history, subscribe: token, presence: true}
  - {pattern: 'chat.>', class: history, subscribe: allow, publish: allow, publish_to: channel, presence: true}
`

// sdkTransports lists the ways in which the Go SDK can reach a node.
var sdkTransports = []string{"proto", "json", "http"}

// sdkRig runs stories with the Go SDK over one transport, which also names the stories' channels.
type sdkRig struct {
	t         *testing.T
	cluster   *harness.Cluster
	api       *app.Client
	transport string
}

func startSDKRig(t *testing.T, nodes int, args ...string) sdkRig {
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: nodes, Config: sdkChannels, Args: append([]string{
		"--applications.listen=127.0.0.1:0",
		"--applications.keys=" + strings.Join(config.Dev().Applications.Keys, ","),
		harness.NoRelays,
		"--auth.hmac_secret=" + harness.Secret,
		"--auth.resume_secret=" + strings.Repeat("resume-", 6),
	}, args...)})
	cfg := app.Config{Key: "dev", Tenant: "demo", Transport: &http.Transport{DisableKeepAlives: true}}
	for _, n := range c.Nodes {
		testkit.Eventually(t, "the API to listen", func() bool {
			return n.Log.Find("application API listening") != nil
		})
		cfg.URLs = append(cfg.URLs, fmt.Sprint("http://", n.Log.Find("application API listening")["app"]))
	}
	backend, err := app.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return sdkRig{t: t, cluster: c, api: backend}
}

func (r sdkRig) channel(prefix string) string { return prefix + "." + r.transport }

// dial connects a client to the last node, and lists the others as alternatives.
func (r sdkRig) dial(cfg client.Config) *client.Client {
	r.t.Helper()
	cfg.Protocol, cfg.Logger = client.JSON, slog.New(slog.DiscardHandler)
	switch r.transport {
	case "proto":
		cfg.Protocol = client.Proto
	case "http":
		cfg.Dial = new(harness.Firewall).Dial
	}
	last := len(r.cluster.Nodes) - 1
	for _, n := range r.cluster.Nodes[:last] {
		cfg.MoreURLs = append(cfg.MoreURLs, "ws://"+n.Edge+"/ws/demo")
	}
	return harness.DialSDK(r.t, r.cluster.Nodes[last].Process, cfg)
}

func (r sdkRig) must(_ any, err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r sdkRig) call(method string, request proto.Message) {
	r.t.Helper()
	r.must(nil, r.api.Call(testkit.Context(r.t), method, request, nil))
}

func (r sdkRig) watch(c *client.Client, channel string) *client.SharedState {
	r.t.Helper()
	state, err := c.Watch(testkit.Context(r.t), channel)
	r.must(state, err)
	return state
}

// await follows the changes of a state until the map that they build satisfies the condition.
func (r sdkRig) await(state *client.SharedState, condition func(map[string]client.Entry) bool) {
	r.t.Helper()
	entries := make(map[string]client.Entry)
	for change, err := range state.Changes(testkit.Context(r.t)) {
		r.must(nil, err)
		maps.Copy(entries, change.Entries)
		for _, key := range change.Deleted {
			delete(entries, key)
		}
		if condition(entries) {
			return
		}
	}
	r.t.Fatal("the subscription ended")
}

func (r sdkRig) awaitText(state *client.SharedState, text string, status client.Status) {
	r.t.Helper()
	r.await(state, func(m map[string]client.Entry) bool {
		return m["text"].Text() == text && m["text"].Status == status
	})
}

func TestGoSDKChannels(t *testing.T) {
	t.Parallel()
	rig := startSDKRig(t, 1)
	for _, transport := range sdkTransports {
		for name, story := range map[string]func(sdkRig){
			"board":       sdkBoardStory,
			"answer":      sdkAnswerStory,
			"server-side": sdkServerSideStory,
			"history":     sdkHistoryStory,
			"members":     sdkMemberStory,
			"tokens":      sdkTokenStory,
		} {
			t.Run(transport+"/"+name, func(t *testing.T) { story(sdkRig{t, rig.cluster, rig.api, transport}) })
		}
	}
}

func sdkBoardStory(r sdkRig) {
	t, ctx, channel := r.t, testkit.Context(r.t), r.channel("board")
	ann, bob := r.dial(client.Config{}), r.dial(client.Config{})
	for first := 0; first < 5000; first += 1000 {
		var ops []client.Operation
		for i := range 1000 {
			ops = append(ops, client.Set(fmt.Sprint("card-", first+i), []byte(`{"x":1,"y":2}`)))
		}
		r.must(ann.Update(ctx, channel, ops...))
	}
	if _, err := ann.Subscribe(ctx, channel,
		func(context.Context, client.Publication) {}); !errors.Is(err, client.ErrStateChannel) {
		t.Errorf("Subscribe: got %v, want ErrStateChannel", err)
	}
	if _, err := ann.Watch(ctx, r.channel("chat")); !errors.Is(err, client.ErrNotStateChannel) {
		t.Errorf("Watch: got %v, want ErrNotStateChannel", err)
	}
	anns, bobs := r.watch(ann, channel), r.watch(bob, channel)
	cards, at := bobs.Snapshot()
	if len(cards) != 5000 {
		t.Fatalf("got %d keys, want 5000", len(cards))
	}
	r.must(anns.UpdateIf(ctx, at, client.Patch("card-1", []byte(`{"x":null,"z":12345678901234567890}`)),
		client.Delete("card-2"),
		client.Set("cursor", []byte("null")).Ephemeral(), client.Append("note", "é").At(0),
		client.Append("note", "é\n").At(0), client.End("note")))
	r.await(bobs, func(m map[string]client.Entry) bool {
		return len(m) == 5001 && string(m["card-1"].Data()) == `{"y":2,"z":12345678901234567890}` &&
			string(m["note"].Data()) == `"é\n"` &&
			m["note"].Status == client.StatusDone && m["cursor"].Session == ann.Session().ID &&
			string(m["cursor"].Data()) == "null"
	})
	_, err := bobs.UpdateIf(ctx, at, client.Delete("card-3"))
	harness.WantSDKError(t, err, 409)
	for _, c := range []struct {
		code uint32
		op   client.Operation
	}{
		{400, client.Set("a", []byte("not JSON"))},
		{400, client.Append("a", "\xff")},
		{400, client.Delete("")},
		{400, client.Operation{}},
		{403, client.Delete("cursor")},
		{409, client.Patch("missing", []byte("{}"))},
		{410, client.Append("note", "more")},
	} {
		_, err := bobs.Update(ctx, c.op)
		harness.WantSDKError(t, err, c.code)
	}
	r.must(anns.Update(ctx, client.Set("card-3", []byte("1")).TTL(time.Microsecond)))
	r.must(nil, anns.Unsubscribe(ctx))
	r.await(bobs, func(m map[string]client.Entry) bool { return len(m) == 4999 })
	if n := bob.Stats().Attempts; n > 2 {
		t.Errorf("the client dialed %d times", n)
	}
}

func sdkAnswerStory(r sdkRig) {
	t, ctx := r.t, testkit.Context(r.t)
	answer := app.Answer{Channel: r.channel("answer.cancelled"), Key: "text", Cancellable: true, TTL: time.Hour}
	reader := r.dial(client.Config{})
	state := r.watch(reader, answer.Channel)
	err := r.api.Stream(ctx, answer, func(generating context.Context, w io.Writer) error {
		r.must(io.WriteString(w, "Hel"))
		r.awaitText(state, "Hel", client.StatusStreaming)
		r.must(nil, state.Cancel(ctx, "text"))
		<-generating.Done()
		return generating.Err()
	})
	if !errors.Is(err, app.ErrCancelled) {
		t.Errorf("got %v, want ErrCancelled", err)
	}
	r.awaitText(state, "Hel", client.StatusCancelled)

	say := func(channel, text string) error {
		return r.api.Stream(ctx, app.Answer{Channel: channel, Key: "text"}, func(_ context.Context, w io.Writer) error {
			_, err := io.WriteString(w, text)
			return err
		})
	}
	for _, text := range []string{"", "Hello"} {
		channel := r.channel(fmt.Sprint("answer.", len(text)))
		r.must(nil, say(channel, text))
		r.must(nil, say(channel, text)) // a repeated call is harmless
		var rejected *app.Error
		isConflict := func() bool { return rejected.Code == 409 || rejected.Code == 410 }
		if err := say(channel, "Other"); !errors.As(err, &rejected) || !isConflict() {
			t.Errorf("different text: got %v, want code 409 or 410", err)
		}
		r.awaitText(r.watch(reader, channel), text, client.StatusDone)
	}
	var rejected *app.Error
	if err := say(r.channel("chat"), "Hello"); !errors.As(err, &rejected) || rejected.Code != 400 ||
		!strings.Contains(rejected.Message, "state") {
		t.Errorf("wrong class: got %v, want code 400", err)
	}
}

func sdkServerSideStory(r sdkRig) {
	offered := make(chan *client.SharedState, 1)
	c := r.dial(client.Config{
		AcceptState: func(_ context.Context, s *client.SharedState) bool { offered <- s; return true },
	})
	channels := []string{r.channel("inbox")}
	r.call("subscribe", &appv1.SubscribeRequest{Session: c.Session().ID, Channels: channels})
	testkit.Eventually(r.t, "AcceptState to be called", func() bool { return len(offered) > 0 })
	state := <-offered
	r.must(nil, r.api.Stream(testkit.Context(r.t), app.Answer{Channel: state.Channel(), Key: "text"},
		func(context.Context, io.Writer) error { return nil }))
	r.awaitText(state, "", client.StatusDone)
	r.call("unsubscribe", &appv1.UnsubscribeRequest{Session: c.Session().ID, Channels: channels})
	var last error
	for _, last = range state.Changes(testkit.Context(r.t)) {
	}
	harness.WantSDKError(r.t, last, 403)
}

func sdkHistoryStory(r sdkRig) {
	ctx, channel := testkit.Context(r.t), r.channel("chat.history")
	c := r.dial(client.Config{})
	for _, purge := range []bool{false, true} {
		if purge {
			r.call("purge", &appv1.PurgeRequest{Channel: channel})
		}
		data := fmt.Appendf(nil, "%q", strings.Repeat("x", 50_000)) // two fit in a page
		for range 5 {
			r.must(nil, c.Publish(ctx, channel, data))
		}
		got := new(harness.Sink)
		sub, err := c.SubscribeWith(ctx, client.SubscriptionConfig{Channel: channel, History: client.AllHistory,
			Handler: func(_ context.Context, p client.Publication) { got.Add(p.Data) }})
		r.must(sub, err)
		got.Want(r.t, data, data, data, data, data)
		if h := sub.History(); !h.Exhausted || h.Truncated != purge {
			r.t.Errorf("got %+v, want Truncated %v", h, purge)
		}
		r.must(nil, sub.Unsubscribe(ctx))
	}
}

// roster records the data of a channel's members, by session.
type roster struct{ sync.Map }

func (m *roster) store(_ context.Context, member client.Member) {
	m.Store(member.Session, string(member.Data))
}

func (m *roster) await(t *testing.T, c *client.Client, want string) {
	t.Helper()
	testkit.Eventually(t, "the member data "+want, func() bool { got, _ := m.Load(c.Session().ID); return got == want })
}

func sdkMemberStory(r sdkRig) {
	t, ctx, channel := r.t, testkit.Context(r.t), r.channel("board.members")
	cfg := client.Config{Token: harness.TokenFunc(harness.MintToken(t, "--user=ann"))}
	phone, laptop, members := r.dial(cfg), r.dial(cfg), new(roster)
	r.must(laptop.WatchWith(ctx, client.WatchConfig{
		Channel:        channel,
		OnJoin:         members.store,
		OnMemberChange: members.store,
	}))
	state, err := phone.WatchWith(ctx, client.WatchConfig{Channel: channel, MemberData: []byte(`{"away": false}`)})
	r.must(state, err)
	members.await(t, phone, `{"away":false}`)
	for i := range 1000 { // more than the rate limit allows
		r.must(nil, state.SetMemberData(fmt.Append(nil, i)))
	}
	members.await(t, phone, "999")
	harness.WantSDKError(t, state.SetMemberData([]byte("not JSON")), 400)
	r.must(nil, state.SetMemberData(nil))
	members.await(t, phone, "")
	if p, err := laptop.Presence(ctx, channel); err != nil || p.Total != 2 || p.Users != 1 {
		t.Errorf("got %+v and error %v, want two sessions of one user", p, err)
	}
}

func sdkTokenStory(r sdkRig) {
	t, ctx, channel := r.t, testkit.Context(r.t), r.channel("doc")
	c := r.dial(client.Config{})
	sign := func(channel string, life time.Duration) string {
		token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{
			"aud": "hawser:demo",
			"exp": time.Now().Add(life).Unix(),
			"hw":  map[string]string{"channel": channel},
		}).SignedString([]byte(harness.Secret))
		if err != nil {
			t.Error(err)
		}
		return token
	}
	inbox := r.channel("inbox.token")
	_, err := c.WatchWith(ctx, client.WatchConfig{Channel: inbox, Token: sign(inbox, -time.Hour)})
	harness.WantSDKError(t, err, 401)
	r.must(c.WatchWith(ctx, client.WatchConfig{Channel: inbox, Token: sign(inbox, time.Hour)}))

	r.call("publish", &appv1.PublishRequest{Channel: channel, Data: []byte("1")})
	var calls atomic.Int64
	got := new(harness.Sink)
	r.must(c.SubscribeWith(ctx, client.SubscriptionConfig{Channel: channel, History: 10,
		Handler: func(_ context.Context, p client.Publication) { got.Add(p.Data) },
		TokenFunc: func(_ context.Context, channel string) (string, error) {
			if calls.Add(1) == 1 {
				return sign(channel, -time.Hour), nil
			}
			return sign(channel, time.Hour), nil
		}}))
	got.Want(t, []byte("1"))
	if calls.Load() != 2 {
		t.Errorf("TokenFunc was called %d times, want 2", calls.Load())
	}
}

// TestGoSDKMoveInMidStream drains the node of three readers while a backend streams an answer. Each
// reader must see only prefixes of the answer, and must keep its ephemeral key and member data.
func TestGoSDKMoveInMidStream(t *testing.T) {
	t.Parallel()
	r, ctx := startSDKRig(t, 2), testkit.Context(t)
	piece := func(i int) string { return fmt.Sprint("é", i, " ") }
	members := new(roster)
	var clients []*client.Client
	var states []*client.SharedState
	var readers sync.WaitGroup
	defer readers.Wait()
	for _, r.transport = range sdkTransports {
		var c *client.Client
		testkit.Eventually(t, "a session on n2", func() bool {
			c = r.dial(client.Config{})
			return c.Session().Node == "n2"
		})
		state, err := c.WatchWith(ctx, client.WatchConfig{
			Channel:        "board.1",
			OnJoin:         members.store,
			OnMemberChange: members.store,
		})
		r.must(state, err)
		r.must(state.Update(ctx, client.Set(r.transport, []byte("1")).Ephemeral()))
		r.must(nil, state.SetMemberData([]byte(`"typing"`)))
		clients, states = append(clients, c), append(states, state)
		readers.Go(func() {
			seen := ""
			for change, err := range state.Changes(ctx) {
				e, written := change.Entries["text"]
				isRewritten := written && !strings.HasPrefix(e.Text(), seen)
				if err != nil || len(change.Deleted) > 0 || isRewritten {
					t.Errorf("got %+v and error %v after %q", change, err, seen)
					return
				}
				if written {
					seen = e.Text()
				}
				if e.Status == client.StatusDone {
					return
				}
			}
		})
	}
	var want strings.Builder
	r.must(nil, r.api.Stream(ctx, app.Answer{Channel: "board.1", Key: "text"},
		func(_ context.Context, w io.Writer) error {
			w = io.MultiWriter(w, &want)
			r.must(io.WriteString(w, piece(0)))
			r.awaitText(states[0], piece(0), client.StatusStreaming)
			r.must(r.cluster.Admin().StartDrain(ctx, "n2", api.StartDrain{}))
			testkit.Eventually(t, "all clients to move", func() bool {
				r.must(io.WriteString(w, piece(want.Len())))
				return !slices.ContainsFunc(clients, func(c *client.Client) bool { return c.Stats().Moves == 0 })
			})
			_, err := io.WriteString(w, "end")
			return err
		}))
	for i, state := range states {
		r.awaitText(state, want.String(), client.StatusDone)
		entries, _ := state.Snapshot()
		if len(entries) != 4 || entries[sdkTransports[i]].Session != clients[i].Session().ID || !state.Current() {
			t.Errorf("%s: got %v, want the answer and three ephemeral keys", sdkTransports[i], entries)
		}
		members.await(t, clients[i], `"typing"`)
	}
	var p client.Presence
	var err error
	testkit.Eventually(t, "presence to be available", func() bool {
		p, err = clients[0].Presence(ctx, "board.1")
		return err == nil && p.Total == 3
	})
	if slices.ContainsFunc(p.Members, func(m client.Member) bool { return m.Data != `"typing"` }) {
		t.Errorf("got the members %+v after the move", p.Members)
	}
}
