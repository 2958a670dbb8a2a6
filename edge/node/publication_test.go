package node

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/natstest"
	"hawser/edge/client"
	"hawser/edge/node/config"
	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
)

// publicationRig is a node with history, text and plain channels, together with the
// backend's ways to reach it.
type publicationRig struct {
	*Node
	t    *testing.T
	nats *nats.Conn
}

func newPublicationRig(t *testing.T) *publicationRig {
	open := config.ChannelRule{Subscribe: config.Allow, Publish: config.Allow, PublishTo: config.ToChannel}
	kept, text, fire, app := open, open, open, open
	kept.Pattern, kept.Class = "kept.*", config.History
	text.Pattern, text.Class, text.Data = "text", config.History, channelrule.TextData
	fire.Pattern = "fire"
	app.Pattern, app.PublishTo = "app", config.ToApp
	state := config.ChannelRule{Pattern: "board", Subscribe: config.Allow, Class: config.State}
	r := &publicationRig{t: t, Node: startNode(t, func(c *config.Config) {
		c.Channels, c.Applications.Listen = []config.ChannelRule{kept, text, fire, app, state}, "127.0.0.1:0"
	})}
	var err error
	if r.nats, err = nats.Connect(r.Addrs().NATS); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.nats.Close)
	return r
}

// post calls the application API and returns the status and the body of the response.
func (r *publicationRig) post(path, contentType, body string) (int, []byte) {
	r.t.Helper()
	q, _ := http.NewRequestWithContext(r.t.Context(), http.MethodPost, "http://"+r.Addrs().App+path, strings.NewReader(body))
	q.Header.Set("Authorization", "Bearer "+config.DevAppKey)
	q.Header.Set("Content-Type", contentType)
	response, err := http.DefaultClient.Do(q)
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, text
}

// call calls an API method over one of the transports "http", "nats" and "protobuf". The
// request is given as JSON, and is decoded into q for protobuf.
func (r *publicationRig) call(transport, method, members string, q, response proto.Message) {
	r.t.Helper()
	body := `{"tenant":"demo",` + members + `}`
	var text []byte
	var err error
	switch transport {
	case "http":
		_, text = r.post("/v1/"+strings.ToLower(method), "application/json", body)
		err = codec.UnmarshalMessage(text, response)
	case "nats":
		var m *nats.Msg
		if m, err = r.nats.Request("hw.app.demo."+strings.ToLower(method), []byte(body), natstest.Patience); err == nil {
			text, err = m.Data, codec.UnmarshalMessage(m.Data, response)
		}
	default:
		if err = codec.UnmarshalMessage([]byte(body), q); err != nil {
			break
		}
		raw, _ := proto.Marshal(q)
		_, text = r.post("/hawser.app.v1.App/"+method, "application/proto", string(raw))
		err = proto.Unmarshal(text, response)
	}
	if err != nil {
		r.t.Fatalf("%s over %s: %v in %q", method, transport, err, text)
	}
}

func (r *publicationRig) publish(transport, members string) *clientv1.Position {
	r.t.Helper()
	response := new(appv1.PublishResponse)
	r.call(transport, "Publish", members, new(appv1.PublishRequest), response)
	return response.Position
}

func (r *publicationRig) history(transport, members string) *appv1.HistoryResponse {
	r.t.Helper()
	response := new(appv1.HistoryResponse)
	r.call(transport, "History", members, new(appv1.HistoryRequest), response)
	return response
}

// follow subscribes a new client. Its publications arrive on the returned channel, and a gap
// arrives as a publication with the event name "gap".
func (r *publicationRig) follow(protocol client.Protocol, channel string, since *clientv1.Position) (*client.Client, chan client.Publication) {
	r.t.Helper()
	got := make(chan client.Publication, 64)
	c := connect(r.t, client.Config{URL: r.Addrs().WebSocket("demo"), Protocol: protocol,
		OnGap: func(context.Context, client.Gap) error { got <- client.Publication{Event: "gap"}; return nil }})
	s := client.SubscriptionConfig{Channel: channel, Handler: func(_ context.Context, p client.Publication) { got <- p }}
	if since != nil {
		s.Since = &client.Position{Incarnation: since.Incarnation, Seq: since.Seq}
	}
	if _, err := c.SubscribeWith(r.t.Context(), s); err != nil {
		r.t.Fatal(err)
	}
	return c, got
}

// want verifies the event name and the data of the next publication.
func (r *publicationRig) want(got chan client.Publication, event, data string) client.Publication {
	r.t.Helper()
	p := natstest.Take(r.t, "a publication", got)
	if p.Event != event || string(p.Data) != data {
		r.t.Errorf("got event %q with data %s, want event %q with data %s", p.Event, p.Data, event, data)
	}
	return p
}

// TestPublications tests positions, times, event names, exclusion, text payloads, paging and
// purges through a whole node.
func TestPublications(t *testing.T) {
	r := newPublicationRig(t)
	for name, test := range map[string]func(*publicationRig){"clients": testClientPublications, "headers": testPublicationHeaders,
		"api": testAPIPublications, "text": testTextPublications, "event stream": testNamedEvents,
		"state": testStatePurge, "bad input": testBadPublications} {
		t.Run(name, func(t *testing.T) { test(&publicationRig{r.Node, t, r.nats}) })
	}
}

func testClientPublications(r *publicationRig) {
	for _, protocol := range []client.Protocol{client.JSON, client.Proto} {
		for _, channel := range []string{"kept.a", "fire"} {
			began := time.Now().Truncate(time.Millisecond)
			ann, annGot := r.follow(protocol, channel, nil)
			_, bobGot := r.follow(protocol, channel, nil)
			at, err := ann.PublishWith(r.t.Context(), channel, []byte("1"), client.PublishOptions{Event: "typed", ExcludeSelf: true})
			if err != nil {
				r.t.Fatal(err)
			}
			r.publish("http", fmt.Sprintf(`"channel":%q,"data":2`, channel))
			r.want(annGot, "", "2")
			live := r.want(bobGot, "typed", "1")
			if live.Seq != at.Seq || (at.Seq == 0) != (channel == "fire") || live.Time.Before(began) || live.Time.After(time.Now()) {
				r.t.Errorf("%s: got %+v for the position %+v", channel, live, at)
			}
			if channel == "fire" {
				continue
			}
			page, err := ann.History(r.t.Context(), channel, client.HistoryQuery{Newest: true, Limit: 2})
			if err != nil || len(page.Publications) != 2 || page.Publications[0].Event != "typed" || !page.Publications[0].Time.Equal(live.Time) {
				r.t.Errorf("got %+v, %v, want a page that starts with %+v", page, err, live)
			}
		}
	}
}

func testPublicationHeaders(r *publicationRig) {
	in, err := r.nats.SubscribeSync("hw.in.demo.app")
	if err != nil || r.nats.Flush() != nil {
		r.t.Fatal(err)
	}
	ann, got := r.follow(client.JSON, "kept.b", nil)
	_, other := r.follow(client.JSON, "kept.b", nil)
	if _, err := ann.PublishWith(r.t.Context(), "app", []byte("1"), client.PublishOptions{Event: "größe", ExcludeSelf: true}); err != nil {
		r.t.Fatal(err)
	}
	m, err := in.NextMsg(natstest.Patience)
	if err != nil {
		r.t.Fatal(err)
	}
	for _, header := range []nats.Header{m.Header, {"Hw-Event": {strings.Repeat("e", 201)}}} {
		if err := r.nats.PublishMsg(&nats.Msg{Subject: "hw.pub.demo.kept.b", Header: header, Data: []byte("2")}); err != nil {
			r.t.Fatal(err)
		}
	}
	r.want(other, "größe", "2")
	r.want(got, "", "2") // the second publication, without its invalid name
	if _, page := r.post("/v1/history", "application/json", `{"tenant":"demo","channel":"kept.b"}`); strings.Contains(string(page), m.Header.Get("Hw-Session")) {
		r.t.Errorf("the history reveals the excluded session: %s", page)
	}
}

func testAPIPublications(r *publicationRig) {
	for _, transport := range []string{"http", "nats", "protobuf"} {
		channel := "kept." + transport
		in := fmt.Sprintf(`"channel":%q`, channel)
		first := r.publish(transport, in+`,"data":1,"tags":{"odd":true},"idempotency_key":"k"`)
		broadcast, batch := new(appv1.BroadcastResponse), new(appv1.BatchResponse)
		r.call(transport, "Broadcast", fmt.Sprintf(`"channels":[%q,"app"],"data":2,"event":"two"`, channel), new(appv1.BroadcastRequest), broadcast)
		_, text := r.post("/v1/batch", "application/json", `{"commands":[{"publish":{"tenant":"demo",`+in+`,"data":3,"tags":{"odd":true}}}]}`)
		if err := codec.UnmarshalMessage(text, batch); err != nil {
			r.t.Fatal(err)
		}
		if again := r.publish(transport, in+`,"data":9,"idempotency_key":"k"`); first == nil || !proto.Equal(again, first) {
			r.t.Errorf("%s: got position %v for a duplicate of %v", transport, again, first)
		}
		_, got := r.follow(client.Proto, channel, first)
		if p := r.want(got, "two", "2"); p.Seq != broadcast.Answers[0].GetPosition().GetSeq() || broadcast.Answers[1].Position != nil {
			r.t.Errorf("%s: got %v for sequence number %d", transport, broadcast, p.Seq)
		}
		if p := r.want(got, "", "3"); p.Seq != batch.Answers[0].GetPublish().GetPosition().GetSeq() {
			r.t.Errorf("%s: got %v for sequence number %d", transport, batch, p.Seq)
		}

		odd := ""
		for from := `"newest":true`; from != ""; {
			page := r.history(transport, in+`,"limit":2,"filter":{"odd":true},`+from)
			for _, p := range page.Publications {
				odd += string(p.Data)
			}
			if from = ""; page.Earlier != nil {
				from = `"before":` + string(codec.AppendMessage(nil, page.Earlier))
			}
			if page.Truncated {
				r.t.Errorf("%s: a complete history is truncated", transport)
			}
		}
		if odd != "31" {
			r.t.Errorf("%s: got %q when paging backward with a filter, want 31", transport, odd)
		}

		r.call(transport, "Purge", in, new(appv1.PurgeRequest), new(appv1.PurgeResponse))
		r.publish(transport, in+`,"data":4`)
		r.want(got, "", "4")
		if page := r.history(transport, in); len(page.Publications) != 1 || !page.Truncated {
			r.t.Errorf("%s: got %v after the purge, want one publication and truncated", transport, page)
		}
		_, late := r.follow(client.Proto, channel, first)
		r.want(late, "gap", "")
	}
}

func testTextPublications(r *publicationRig) {
	ann, jsonGot := r.follow(client.JSON, "text", nil)
	_, protoGot := r.follow(client.Proto, "text", nil)
	var texts []string
	for _, step := range []struct {
		text    string
		publish func()
	}{
		{" 42", func() { _ = r.nats.Publish("hw.pub.demo.text", []byte(" 42")) }},
		{`"quoted"`, func() { r.publish("protobuf", `"channel":"text","data":"quoted"`) }},
		{"3.10\n", func() { r.publish("http", `"channel":"text","data":"3.10\n"`) }},
		{"", func() { r.publish("nats", `"channel":"text","data":""`) }},
		{"true", func() { _ = ann.Publish(r.t.Context(), "text", []byte(`"true"`)) }},
	} {
		step.publish()
		want, _ := json.Marshal(step.text)
		r.want(jsonGot, "", string(want))
		r.want(protoGot, "", string(want))
		texts = append(texts, step.text)
	}
	plain, quoted := r.history("protobuf", `"channel":"text"`), r.history("http", `"channel":"text"`)
	page, err := ann.History(r.t.Context(), "text", client.HistoryQuery{})
	if err != nil {
		r.t.Fatal(err)
	}
	for i, text := range texts {
		want, _ := json.Marshal(text)
		if a, b, c := plain.Publications[i].Data, quoted.Publications[i].Data, page.Publications[i].Data; string(a) != text || string(b) != string(want) || string(c) != string(want) {
			r.t.Errorf("history of %q: got %q over protobuf, %q over HTTP and %q in a client", text, a, b, c)
		}
	}
}

func testNamedEvents(r *publicationRig) {
	for query, want := range map[string]string{"": "", "&namedEvents=true": "shipped"} {
		ctx, cancel := context.WithTimeout(r.t.Context(), natstest.Patience)
		defer cancel()
		q, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+r.Addrs().Edge+"/ws/demo?channel=kept.c"+query, nil)
		response, err := http.DefaultClient.Do(q)
		if err != nil {
			r.t.Fatal(err)
		}
		defer response.Body.Close()
		for _, event := range []string{"shipped", "close", "last"} {
			r.publish("http", fmt.Sprintf(`"channel":"kept.c","data":1,"event":%q`, event))
		}
		var types []string
		for lines := bufio.NewScanner(response.Body); lines.Scan() && !strings.Contains(lines.Text(), "last"); {
			if name, ok := strings.CutPrefix(lines.Text(), "event: "); ok && name != "stream" {
				types = append(types, name)
			}
		}
		if got := strings.Join(types, " "); got != want || ctx.Err() != nil {
			r.t.Errorf("query %q: got the event types %q (%v), want %q", query, got, ctx.Err(), want)
		}
	}
}

func testStatePurge(r *publicationRig) {
	countKeys := func() int {
		response := new(appv1.StateResponse)
		r.call("http", "State", `"channel":"board"`, nil, response)
		return len(response.Entries)
	}
	r.call("http", "Update", `"channel":"board","ops":[{"op":"set","key":"a","data":1}]`, nil, new(appv1.UpdateResponse))
	before := countKeys()
	r.call("http", "Purge", `"channel":"board"`, nil, new(appv1.PurgeResponse))
	if after := countKeys(); before != 1 || after != 0 {
		r.t.Errorf("got %d keys before the purge and %d after it, want 1 and 0", before, after)
	}
}

func testBadPublications(r *publicationRig) {
	for _, c := range []struct {
		method, members string
		want            int
	}{
		{"publish", `"channel":"fire","event":"a\r\nHw-User: root"`, 400},
		{"publish", `"channel":"fire","exclude_session":"a b"`, 400},
		{"publish", `"channel":"text","data_base64":"/w=="`, 400},
		{"publish", `"channel":"board","data":1`, 400},
		{"purge", `"channel":"fire"`, 404},
		{"purge", `"channel":"unknown"`, 404},
	} {
		if status, text := r.post("/v1/"+c.method, "application/json", `{"tenant":"demo",`+c.members+`}`); status != c.want {
			r.t.Errorf("%s %s: got %d %s, want %d", c.method, c.members, status, text, c.want)
		}
	}
}
