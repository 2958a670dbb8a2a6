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
	ID     string `json:"id,omitempty"`
	Key    string `json:"key,omitempty"`
	Secret Secret `json:"secret,omitempty"`
	// PreviousSecret is also accepted in signatures, during a rotation.
	PreviousSecret    Secret   `json:"previous_secret,omitempty"`
	ClientEvents      bool     `json:"client_events,omitempty"`
	PublicChannels    bool     `json:"public_channels,omitempty"`
	MaxEventBytes     int64    `json:"max_event_bytes,omitempty"`
	SubscriptionCount bool     `json:"subscription_count,omitempty"`
	WebhookURL        string   `json:"webhook_url,omitempty"`
	WebhookEvents     []string `json:"webhook_events,omitempty"`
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
