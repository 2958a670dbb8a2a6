package pusher

import (
	"fmt"
	"slices"
	"strings"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// maxSignedBytes limits a signature together with its channel_data or user_data, which a
// translator keeps until the command has succeeded. It leaves room for an ignored watchlist.
const maxSignedBytes = 16 << 10

// translator is the state of one connection. There is one for each idle client, so state that
// most connections do not need is behind a pointer.
type translator struct {
	dialect *Dialect
	tenant  string
	session string // empty until the session is open

	joined   []joinedChannel
	user     *member     // nil unless the client has signed in
	requests *[]*request // nil unless a request is open

	lastID      uint32 // the ID of the latest command
	maxChannels uint32 // the session's limit on subscriptions
}

// joinedChannel is a subscription that accepts client events.
type joinedChannel struct {
	Name string `json:"name"`
	User string `json:"user,omitempty"` // the client's user ID in a presence channel
}

// NewTranslator implements ports.Dialect.
func (d *Dialect) NewTranslator(tenant string) ports.Translator {
	return &translator{dialect: d, tenant: tenant, maxChannels: session.DefaultMaxChannels}
}

// app returns the connection's app, or nil if it has been removed.
func (t *translator) app() *App { return t.dialect.apps.ByTenant(t.tenant) }

// nextID returns an ID for a command. It skips 0, which marks a push.
func (t *translator) nextID() uint32 {
	t.lastID = max(t.lastID+1, 1)
	return t.lastID
}

// Start implements ports.Translator. In this protocol, the server sends the first message.
func (t *translator) Start(out *ports.Translation) {
	out.Run(&clientv1.ClientMessage{Id: t.nextID(), Body: &clientv1.ClientMessage_Connect{Connect: &clientv1.Connect{ClientName: "pusher"}}})
}

// FromClient implements ports.Translator. An invalid message gets an error event and leaves the
// connection open.
func (t *translator) FromClient(payload []byte, out *ports.Translation) {
	f, err := decodeFrame(payload)
	switch {
	case t.app() == nil: // the rules that protected the app's channels were removed with it
		out.Close = cause.Forbidden
	case err != nil:
		refuse("", 0, err.Error(), out)
	case f.event == "pusher:ping":
		out.Run(&clientv1.ClientMessage{Id: t.nextID(), Body: &clientv1.ClientMessage_Ping{Ping: &clientv1.Ping{}}})
	case f.event == "pusher:pong":
	case f.event == "pusher:subscribe":
		t.subscribe(decodeArguments(f.data), out)
	case f.event == "pusher:unsubscribe":
		t.unsubscribe(decodeArguments(f.data).channel, out)
	case f.event == "pusher:signin":
		t.signIn(decodeArguments(f.data), out)
	case strings.HasPrefix(f.event, clientPrefix):
		t.publish(f, out)
	default:
		refuse("", 0, fmt.Sprintf(`unknown event %q: the name of a client event must start with "client-"`, names.Clip(f.event)), out)
	}
}

func (t *translator) subscribe(a arguments, out *ports.Translation) {
	if err := names.CheckChannel(a.channel); err != nil {
		refuse("subscribe", 0, "cannot subscribe: "+err.Error(), out)
		return
	}
	r := &request{Step: stepSubscribe, Channel: a.channel}
	switch kind := KindOf(a.channel); {
	case t.findSubscribing(a.channel) != nil:
		return // the response to the earlier event also answers this one
	case len(a.auth)+len(a.channelData) > maxSignedBytes:
		denySubscription(a.channel, &clientv1.Error{Code: 413, Message: fmt.Sprintf(`"channel_data" exceeds %d bytes`, maxSignedBytes)}, out)
		return
	case t.countRequests(stepSubscribe, stepListMembers) >= int(t.maxChannels):
		denySubscription(a.channel, &clientv1.Error{Code: 429, Message: fmt.Sprintf("too many subscriptions (limit %d per connection)", t.maxChannels)}, out)
		return
	case kind != Public && kind != User:
		r.Auth, r.Signed = a.auth, a.channelData
	}
	t.open(r, out)
}

// unsubscribe ends a subscription. The protocol has no response to that.
func (t *translator) unsubscribe(channel string, out *ports.Translation) {
	t.forget(channel)
	out.Run(&clientv1.ClientMessage{Id: t.nextID(), Body: &clientv1.ClientMessage_Unsubscribe{Unsubscribe: &clientv1.Unsubscribe{Channel: channel}}})
}

// forget removes all state for a channel.
func (t *translator) forget(channel string) {
	if r := t.findSubscribing(channel); r != nil {
		t.close(r)
	}
	if t.joined = slices.DeleteFunc(t.joined, func(j joinedChannel) bool { return j.Name == channel }); len(t.joined) == 0 {
		t.joined = nil
	}
}

func (t *translator) findJoined(channel string) int {
	return slices.IndexFunc(t.joined, func(j joinedChannel) bool { return j.Name == channel })
}

func (t *translator) signIn(a arguments, out *ports.Translation) {
	switch {
	case len(a.auth)+len(a.userData) > maxSignedBytes:
		refuse("signin", codeUnauthorized, fmt.Sprintf(`cannot sign in: "user_data" exceeds %d bytes`, maxSignedBytes), out)
	case t.countRequests(stepSignIn) > 0:
		refuse("signin", 0, "cannot sign in: another sign-in is in progress", out)
	default:
		t.open(&request{Step: stepSignIn, Auth: a.auth, Signed: a.userData}, out)
	}
}

// publish sends a client event to the channel's other subscribers.
func (t *translator) publish(f frame, out *ports.Translation) {
	app, kind, data := t.app(), KindOf(f.channel), DecodeData(f.data)
	var reason string
	switch i := t.findJoined(f.channel); {
	case app == nil || !app.ClientEvents:
		reason = "client events are disabled; set client_events in the app's settings"
	case kind != Private && kind != Presence:
		reason = "only private and presence channels without encryption accept client events"
	case i < 0:
		reason = fmt.Sprintf("the client is not subscribed to %q", names.Clip(f.channel))
	case len(data) > app.MaxEventBytes:
		reason = fmt.Sprintf("the data is %d bytes long; the limit is %d bytes", len(data), app.MaxEventBytes)
	case t.countRequests(stepPublish) >= maxOpenEvents:
		reason = "too many events are waiting to be published"
	default:
		t.open(&request{Step: stepPublish, event: &ClientEvent{Channel: f.channel, Event: f.event, Data: data, User: t.joined[i].User}}, out)
		return
	}
	out.Refuse("publish", f.channel, reason)
	refuseEvent(reason, out)
}

// Heartbeat implements ports.Translator. Clients send their own pings, and answer the node's
// WebSocket pings.
func (t *translator) Heartbeat(out *ports.Translation) {
	if t.app() == nil {
		out.Close = cause.Forbidden
		return
	}
	for _, r := range t.openRequests() {
		if r.id == 0 {
			t.run(r, out)
		}
	}
}
