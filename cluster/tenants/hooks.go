package tenants

import (
	"errors"
	"fmt"
	"net/url"
	"slices"

	"hawser/proto/names"
)

const (
	maxWebhooks       = 4
	maxWebhookSecrets = 5
	maxPatterns       = 64 // for hooks.rpc and for the channels of a webhook
	maxWebhookBatch   = 100
)

// Hooks holds the endpoint of a tenant's backend. If URL is set, the node-wide hooks are not
// called for the tenant. The fields have the same meaning as the keys in the hooks section of the
// configuration.
type Hooks struct {
	// URL is the https, http, grpcs or grpc address to which hook requests are sent.
	URL string `json:"url,omitempty"`
	// Token is sent with each hook request as a bearer token.
	Token Secret `json:"token,omitempty"`
	// Connect lets the connect hook approve each connection.
	Connect bool `json:"connect,omitempty"`
	// Headers lists the headers of a client's handshake that are passed on to the connect hook.
	Headers []string `json:"headers,omitempty"`
	// RPC lists the patterns of the RPC methods that the RPC hook handles.
	RPC []string `json:"rpc,omitempty"`
}

// Webhook is a receiver of a tenant's events. The fields have the same meaning as the keys in the
// webhooks section of the configuration.
type Webhook struct {
	// Name identifies the webhook among those of the tenant.
	Name string `json:"name"`
	// URL is the https or http address to which events are posted.
	URL string `json:"url"`
	// Secrets lists the one to five secrets with which each request is signed.
	Secrets []Secret `json:"secrets,omitempty"`
	// Events lists the event types to send. The default is all except member.joined, member.left and state.changed.
	Events []string `json:"events,omitempty"`
	// Channels lists the patterns of the channels that generate channel events and member events.
	Channels []string `json:"channels,omitempty"`
	// Batch is the maximum number of events in one request, from 1 to 100.
	Batch int `json:"batch,omitempty"`
}

// validateHooks checks Hooks and Webhooks. The admin API also checks headers, secrets and event
// types, which requires packages of the edge.
func (t *Tenant) validateHooks() error {
	return errors.Join(t.Hooks.validate(), checkWebhooks(t.Webhooks))
}

func (h Hooks) validate() error {
	switch {
	case h.URL == "" && (h.Token != "" || h.Connect || len(h.Headers)+len(h.RPC) > 0):
		return errors.New("hooks.url is required if any other key of hooks is set")
	case h.URL == "":
		return nil
	case !hasScheme(h.URL, "https", "http", "grpcs", "grpc"): // a nats:// URL could name a subject of another tenant
		return errors.New("hooks.url must be an https, http, grpcs or grpc URL with a host")
	}
	return checkPatterns("hooks.rpc", h.RPC, names.CheckMethodPattern)
}

func checkWebhooks(all []Webhook) error {
	if len(all) > maxWebhooks {
		return fmt.Errorf("webhooks has %d entries: must have at most %d", len(all), maxWebhooks)
	}
	for i, w := range all {
		if err := checkName("webhook", w.Name); err != nil {
			return err
		}
		if slices.ContainsFunc(all[:i], func(other Webhook) bool { return other.Name == w.Name }) {
			return fmt.Errorf("the tenant already has a webhook named %s", w.Name)
		}
		if err := w.validate(); err != nil {
			return fmt.Errorf("webhook %s: %w", w.Name, err)
		}
	}
	return nil
}

func (w Webhook) validate() error {
	switch {
	case !hasScheme(w.URL, "https", "http"):
		return errors.New("url must be an https or http URL with a host")
	case len(w.Secrets) == 0 || len(w.Secrets) > maxWebhookSecrets:
		return fmt.Errorf("secrets must have 1 to %d entries; generate a secret with \"hawser token webhook\"", maxWebhookSecrets)
	case w.Batch < 0 || w.Batch > maxWebhookBatch:
		return fmt.Errorf("batch is %d: must be between 1 and %d", w.Batch, maxWebhookBatch)
	}
	return checkPatterns("channels", w.Channels, names.CheckPattern)
}

func hasScheme(text string, schemes ...string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Host != "" && slices.Contains(schemes, u.Scheme)
}

func checkPatterns(field string, patterns []string, check func(string) error) error {
	if len(patterns) > maxPatterns {
		return fmt.Errorf("%s has %d entries: must have at most %d", field, len(patterns), maxPatterns)
	}
	for _, pattern := range patterns {
		if err := check(pattern); err != nil {
			return fmt.Errorf("%s: %w", field, err)
		}
	}
	return nil
}
