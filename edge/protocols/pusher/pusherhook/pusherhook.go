package pusherhook

import (
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"hawser/edge/backend/webhook"
	"hawser/edge/protocols/pusher"
)

// The names of the events.
const (
	ChannelOccupied = "channel_occupied"
	ChannelVacated  = "channel_vacated"
	MemberAdded     = "member_added"
	MemberRemoved   = "member_removed"
	ClientEvent     = "client_event"
	CacheMiss       = "cache_miss"
)

// Events lists the names of all events.
var Events = []string{ChannelOccupied, ChannelVacated, MemberAdded, MemberRemoved, ClientEvent, CacheMiss}

// journalEvents maps the event types of package webhook to the protocol's names.
var journalEvents = map[string]string{webhook.ChannelOccupied: ChannelOccupied, webhook.ChannelVacated: ChannelVacated,
	webhook.MemberJoined: MemberAdded, webhook.MemberLeft: MemberRemoved}

// ReceiverName returns the name of an app's webhook in logs and commands.
func ReceiverName(appID string) string { return "pusher-" + appID }

// NewReceiver returns the webhook of an app. An empty list of events selects all events.
func NewReceiver(app pusher.App, url string, events []string) webhook.Receiver {
	if len(events) == 0 {
		events = Events
	}
	r := webhook.Receiver{Name: ReceiverName(app.ID), URL: url, Tenants: []string{app.Tenant}, VacateDelay: webhook.FormatVacateDelay, Enclose: true,
		Format: format{pusher.App{Key: app.Key, Secret: app.Secret}}, Batch: 1, Concurrency: webhook.DefaultConcurrency,
		Timeout: webhook.DefaultTimeout, GiveUp: webhook.DefaultGiveUp}
	for _, name := range events {
		r.Events = append(r.Events, typeOf(name))
	}
	switch {
	case slices.Contains(events, ChannelOccupied), slices.Contains(events, ChannelVacated):
		r.Channels = []string{">"}
	case slices.Contains(events, MemberAdded), slices.Contains(events, MemberRemoved):
		r.Channels = []string{pusher.PresencePrefix + "*"}
	}
	return r
}

// typeOf returns the type that an event has in package webhook.
func typeOf(name string) string {
	for eventType, known := range journalEvents {
		if known == name {
			return eventType
		}
	}
	return name
}

// format implements webhook.Format with the credentials of an app.
type format struct{ app pusher.App }

// Accepts implements webhook.Format. The protocol reports users instead of sessions.
func (format) Accepts(c webhook.Change) bool {
	kind := pusher.KindOf(c.Channel)
	if c.Type == webhook.MemberJoined || c.Type == webhook.MemberLeft {
		return c.Alone && c.User != "" && kind == pusher.Presence
	}
	return kind != pusher.User
}

// Encode implements webhook.Format.
func (format) Encode(c webhook.Change) []byte {
	return encode(c.Time, event{Name: journalEvents[c.Type], Channel: c.Channel, UserID: c.User})
}

// Sign implements webhook.Format.
func (f format) Sign(h http.Header, body []byte) {
	h.Set("X-Pusher-Key", f.app.Key)
	h.Set("X-Pusher-Signature", f.app.Sign(body))
}

// event is an element of the "events" array in a request.
type event struct {
	Name     string  `json:"name"`
	Channel  string  `json:"channel"`
	Event    string  `json:"event,omitempty"`
	Data     *string `json:"data,omitempty"`
	SocketID string  `json:"socket_id,omitempty"`
	UserID   string  `json:"user_id,omitempty"`
}

// encode returns the body of a request.
func encode(at time.Time, e event) []byte {
	body, _ := json.Marshal(struct { // cannot fail for strings and numbers
		TimeMs int64   `json:"time_ms"`
		Events []event `json:"events"`
	}{at.UnixMilli(), []event{e}})
	return body
}

// Observer turns client events and cache misses into webhook events. It is a function like
// webhook.Service.Send.
type Observer func(receiver string, e webhook.Direct)

var _ pusher.Observer = Observer(nil)

// ClientEvent implements pusher.Observer. The events of one connection arrive in order.
func (send Observer) ClientEvent(app *pusher.App, e pusher.ClientEvent) {
	send(ReceiverName(app.ID), webhook.Direct{Type: ClientEvent, Tenant: app.Tenant, Source: e.SocketID, Lane: e.SocketID, Encode: func() []byte {
		return encode(time.Now(), event{Name: ClientEvent, Channel: e.Channel, Event: e.Event, Data: &e.Data, SocketID: e.SocketID, UserID: e.User})
	}})
}

// CacheMiss implements pusher.Observer. Misses on a channel are merged while one is undelivered.
// All misses count as one source, so that they cannot displace client events.
func (send Observer) CacheMiss(app *pusher.App, channel string) {
	send(ReceiverName(app.ID), webhook.Direct{Type: CacheMiss, Tenant: app.Tenant, Source: CacheMiss, Lane: channel, Merge: true, Encode: func() []byte {
		return encode(time.Now(), event{Name: CacheMiss, Channel: channel})
	}})
}
