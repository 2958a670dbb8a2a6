package pushernode

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"hawser/edge/backend/webhook"
	"hawser/edge/protocols/module"
	"hawser/edge/protocols/pusher"
	"hawser/edge/protocols/pusher/pusherhook"
	"hawser/proto/names"
	"hawser/proto/support/bytesize"
)

// The range of App.MaxEventBytes.
const (
	minEventLimit = bytesize.KiB
	maxEventLimit = 64 * bytesize.MiB
)

// tenantApp is the pusher setting of a registered tenant. Package tenants declares the stored form.
type tenantApp struct {
	ID                string   `json:"id"`
	Key               string   `json:"key"`
	Secret            string   `json:"secret"`
	PreviousSecret    string   `json:"previous_secret"`
	ClientEvents      bool     `json:"client_events"`
	PublicChannels    bool     `json:"public_channels"`
	MaxEventBytes     int      `json:"max_event_bytes"`
	SubscriptionCount bool     `json:"subscription_count"`
	WebhookURL        string   `json:"webhook_url"`
	WebhookEvents     []string `json:"webhook_events"`

	tenant string
	err    error // why the app is invalid; an import stores settings without a check
}

// decodeApp returns a tenant's app, or nil if it has none.
func decodeApp(t module.Tenant) *tenantApp {
	var settings struct{ Pusher *tenantApp }
	err := json.Unmarshal(t.Settings, &settings)
	a := settings.Pusher
	if a != nil {
		a.tenant, a.err = t.Name, cmp.Or(err, a.validate())
	}
	return a
}

func (a *tenantApp) validate() error {
	switch size := bytesize.Size(a.MaxEventBytes); {
	case a.ID == "" || a.Key == "" || a.Secret == "":
		return errors.New("pusher.id, pusher.key and pusher.secret are required")
	case !names.IsToken(a.ID) || !names.IsToken(a.Key) || max(len(a.ID), len(a.Key)) > maxNameBytes:
		return fmt.Errorf("pusher.id and pusher.key must consist of 1 to %d letters, digits, underscores and hyphens", maxNameBytes)
	case size != 0 && (size < minEventLimit || size > maxEventLimit):
		return fmt.Errorf("pusher.max_event_bytes is %d: must be between %s and %s", a.MaxEventBytes, minEventLimit, maxEventLimit)
	case a.WebhookURL == "" && len(a.WebhookEvents) > 0:
		return errors.New("pusher.webhook_url is required because pusher.webhook_events is set")
	}
	for _, name := range a.WebhookEvents {
		if !slices.Contains(pusherhook.Events, name) {
			return fmt.Errorf("pusher.webhook_events contains %q; the events are %s", names.Clip(name), strings.Join(pusherhook.Events, ", "))
		}
	}
	return nil
}

func (a *tenantApp) convert() pusher.App {
	return pusher.App{
		ID:                a.ID,
		Key:               a.Key,
		Secret:            a.Secret,
		PreviousSecret:    a.PreviousSecret,
		Tenant:            a.tenant,
		ClientEvents:      a.ClientEvents,
		MaxEventBytes:     cmp.Or(a.MaxEventBytes, pusher.DefaultMaxEventBytes),
		SubscriptionCount: a.SubscriptionCount,
	}
}

// isSame reports whether a is not nil and has the ID, the key and the tenant of the other app.
func (a *tenantApp) isSame(other pusher.App) bool {
	return a != nil && a.ID == other.ID && a.Key == other.Key && a.tenant == other.Tenant
}

// Receivers implements module.TenantService.
func (*catalog) Receivers(t module.Tenant) []webhook.Receiver {
	if a := decodeApp(t); a != nil && a.err == nil && a.WebhookURL != "" {
		return []webhook.Receiver{pusherhook.NewReceiver(a.convert(), a.WebhookURL, a.WebhookEvents)}
	}
	return nil
}

// Warnings implements module.TenantService.
func (c *catalog) Warnings(t module.Tenant, n module.Surroundings) (all []string) {
	a, configured := decodeApp(t), c.configured.Load()
	if a == nil {
		return nil
	}
	warn := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	if slices.ContainsFunc(n.Rules, isTokenCatchAll) && !a.PublicChannels {
		warn(`the rule ">" requires a token, so Pusher clients can subscribe only to public channels that an earlier rule allows; ` +
			"to open the other public channels, set pusher.public_channels to true")
	}
	if len(configured.uncached) > 0 {
		warn(`Pusher cache channels store no events; if the app uses them, add channel rules with "class: history" for %s*`,
			strings.Join(configured.uncached, "*, "))
	}
	if n.MaxPayload > 0 && bytesize.Size(a.MaxEventBytes) > n.MaxPayload {
		warn("pusher.max_event_bytes: the embedded NATS server accepts messages up to %s, so larger events fail with status 413", n.MaxPayload)
	}
	if len(a.Secret) < minSecretBytes {
		warn("pusher.secret is shorter than %d bytes, so a client could guess it from a signature; replace it with a longer one",
			minSecretBytes)
	}
	if slices.ContainsFunc(configured.apps, a.isSame) {
		warn("the tenant's app replaces the app %s in pusher.apps, except for its webhook; remove that entry", a.ID)
	}
	return all
}
