package tenants

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"reflect"
	"strconv"
)

// PusherApp is a tenant's app for the Pusher Channels protocol. The fields have the same meaning as
// the keys of pusher.apps in the configuration.
type PusherApp struct {
	// ID identifies the app in the requests of backends.
	ID string `json:"id,omitempty"`
	// Key identifies the app in the URL that clients connect to.
	Key string `json:"key,omitempty"`
	// Secret signs the requests of backends, the authorizations of clients and the webhook requests.
	Secret Secret `json:"secret,omitempty"`
	// PreviousSecret is also accepted in signatures, during a rotation.
	PreviousSecret Secret `json:"previous_secret,omitempty"`
	// ClientEvents lets clients send events to private and presence channels.
	ClientEvents bool `json:"client_events,omitempty"`
	// PublicChannels lets anyone subscribe to public channels even if the rule ">" requires a token.
	PublicChannels bool `json:"public_channels,omitempty"`
	// MaxEventBytes is the maximum size of an event's data. The default is 10 KiB.
	MaxEventBytes int64 `json:"max_event_bytes,omitempty"`
	// SubscriptionCount tells clients how many subscribers their channels have.
	SubscriptionCount bool `json:"subscription_count,omitempty"`
	// WebhookURL is the https or http address to which Pusher webhook events are posted.
	WebhookURL string `json:"webhook_url,omitempty"`
	// WebhookEvents lists the kinds of Pusher webhook events to send. An empty list selects all.
	WebhookEvents []string `json:"webhook_events,omitempty"`
}

// NewPusherApp returns an app with random credentials. The ID is a number that fits in 31 bits,
// because some server libraries accept only numbers.
func NewPusherApp() PusherApp {
	var random [8 + 10 + 20]byte
	_, _ = rand.Read(random[:]) // never fails
	return PusherApp{
		ID:     strconv.FormatUint(1e9+binary.BigEndian.Uint64(random[:8])%1e9, 10),
		Key:    hex.EncodeToString(random[8:18]),
		Secret: Secret(hex.EncodeToString(random[18:])),
	}
}

// validate applies the restrictions of a tenant's other webhooks. The protocol checks the other fields.
func (a PusherApp) validate() error {
	if a.WebhookURL != "" && !hasScheme(a.WebhookURL, "https", "http") {
		return errors.New("pusher.webhook_url must be an https or http URL with a host")
	}
	return nil
}

// EncodeProtocols is like Encode, but includes only the settings of client protocols, whose packages
// cannot import this one. It returns nil if there are no such settings.
func (s Settings) EncodeProtocols() []byte {
	if reflect.ValueOf(s.Pusher).IsZero() {
		return nil
	}
	return Settings{Pusher: s.Pusher}.Encode()
}
