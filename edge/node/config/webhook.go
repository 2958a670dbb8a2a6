package config

import (
	"cmp"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"hawser/edge/backend/webhook"
	"hawser/edge/protocols/module"
	"hawser/proto/names"
	"hawser/proto/support/spell"
	"hawser/proto/textfile"
)

// Webhook configures an HTTP endpoint that receives events.
type Webhook struct {
	// Name identifies the webhook in logs and in the "hawser webhook" command. It may contain
	// letters, digits, underscores and hyphens. Renaming the webhook resets its delivery progress.
	// Required.
	Name string `yaml:"name"`
	// URL is the address that events are posted to. Use https unless the network is
	// private. Redirects are not followed. Required.
	URL string `yaml:"url"`
	// Secrets are the secrets that the node uses to sign requests. Generate one with "hawser token
	// webhook". It consists of whsec_ and 24 to 64 bytes in base64. A request includes one
	// signature per secret.
	Secrets []Secret `yaml:"secrets,omitempty"`
	// SecretsFile is a file that contains additional secrets, one per line.
	SecretsFile string `yaml:"secrets_file,omitempty"`
	// Events are the event types to send, such as session.closed. An empty list selects all
	// types except member.joined, member.left and state.changed, which are sent only if they are listed.
	Events []string `yaml:"events,omitempty"`
	// Tenants are the tenants whose events are sent. An empty list selects all tenants.
	Tenants []string `yaml:"tenants,omitempty"`
	// Channels are patterns for the channels that generate channel events, such as
	// channel.occupied, member events, such as member.joined, and state.changed. If the list is empty, these
	// events are not sent. A new pattern applies only to subscriptions that start after you add
	// it.
	Channels []string `yaml:"channels,omitempty"`
	// Batch is the maximum number of events in one request. Default 1. With more than 1, the body
	// is always a JSON array.
	Batch int `yaml:"batch,omitempty" range:"1..100"`
	// Concurrency is the maximum number of concurrent requests. Default 8. Each user and tenant
	// gets a share. The events of one session are always sent in order.
	Concurrency int `yaml:"concurrency,omitempty" range:"1..64"`
	// Timeout is the time limit for one request. Default 15s.
	Timeout time.Duration `yaml:"timeout,omitempty" range:"1s..1m"`
	// GiveUp is how long the node keeps retrying an event, measured from the time of the event.
	// Default 72h. An undelivered event then becomes a dead letter, which "hawser webhook replay"
	// can resend while it is in the journal.
	GiveUp time.Duration `yaml:"give_up,omitempty" range:"1m..8760h"`
}

// resolve returns the webhook with its defaults applied.
func (w Webhook) resolve() Webhook {
	w.Batch, w.Concurrency = cmp.Or(w.Batch, webhook.DefaultBatch), cmp.Or(w.Concurrency, webhook.DefaultConcurrency)
	w.Timeout, w.GiveUp = cmp.Or(w.Timeout, webhook.DefaultTimeout), cmp.Or(w.GiveUp, webhook.DefaultGiveUp)
	return w
}

func resolveWebhooks(all []Webhook) []Webhook {
	all = slices.Clone(all)
	for i := range all {
		all[i] = all[i].resolve()
	}
	return all
}

func decodeWebhook(n *yaml.Node, w *Webhook) error {
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("expected a mapping with the keys \"name\", \"url\" and \"secrets\", found %s", kindName(n))
	}
	return decodeFields(n, reflect.ValueOf(w).Elem())
}

const (
	maxWebhooks       = 16 // each webhook reads the whole journal
	maxWebhookName    = 64 // in bytes; the name is a token in NATS subjects
	maxWebhookSecrets = 5  // per webhook
)

const (
	webhookNeedsJournal = "requires the session journal; set journal.mode to \"prefer\" or \"require\", " +
		"and enable nats.jetstream"
	webhookURLSyntax = "must be an https:// or http:// URL with a host, such as https://app.example.org/hawser"
)

func (c Config) canSendWebhooks() bool {
	mayHaveJetStream := c.NATS.URL != "" || c.NATS.JetStream
	return c.Journal.Mode != JournalOff && mayHaveJetStream
}

func isWebhookURL(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "https" || u.Scheme == "http"
}

// checkWebhooks validates the webhooks list.
func (k *checker) checkWebhooks(c Config) {
	if len(c.Webhooks) > maxWebhooks {
		k.fail("webhooks", len(c.Webhooks), "must list at most %d webhooks", maxWebhooks)
	}
	if len(c.Webhooks) > 0 && !c.canSendWebhooks() {
		k.fail("webhooks", len(c.Webhooks), webhookNeedsJournal)
	}
	for i, w := range c.Webhooks {
		path := func(name string) string { return fmt.Sprintf("webhooks[%d].%s", i, name) }
		if !names.IsToken(w.Name) || len(w.Name) > maxWebhookName {
			k.fail(path("name"), w.Name, "must consist of 1 to %d letters, digits, underscores and hyphens",
				maxWebhookName)
		}
		if j := slices.IndexFunc(c.Webhooks[:i], func(other Webhook) bool { return other.Name == w.Name }); j >= 0 {
			k.fail(path("name"), w.Name, "name is already used by webhooks[%d]", j)
		}
		if !isWebhookURL(w.URL) {
			k.fail(path("url"), w.URL, webhookURLSyntax)
		}
		k.checkSigningSecrets(w, path)
		for _, kind := range w.Events {
			if !slices.Contains(webhook.Types, kind) {
				k.fail(path("events"), kind, "must be %s%s",
					orWords(webhook.Types), spell.DidYouMean(kind, webhook.Types))
			}
		}
		for _, tenant := range w.Tenants {
			if err := names.CheckTenant(tenant); err != nil {
				k.fail(path("tenants"), tenant, "must consist of letters, digits, underscores and hyphens")
			}
		}
		if len(w.Channels) == 0 && slices.ContainsFunc(w.Events, webhook.NeedsChannels) {
			k.fail(path("channels"), "",
				"must list at least one pattern, because the \"events\" key includes channel events or member events")
		}
		for _, pattern := range w.Channels {
			if err := names.CheckPattern(pattern); err != nil {
				k.fail(path("channels"), pattern, channelPatternSyntax)
			}
		}
		k.checkTags(reflect.ValueOf(w.resolve()), path(""))
	}
}

// checkSigningSecrets validates the secrets of a webhook.
func (k *checker) checkSigningSecrets(w Webhook, path func(string) string) {
	if len(w.Secrets) == 0 && w.SecretsFile == "" {
		k.fail(path("secrets"), "", "required unless secrets_file is set; generate a secret with hawser token webhook")
	}
	if len(w.Secrets) > maxWebhookSecrets {
		k.fail(path("secrets"), len(w.Secrets), "must list at most %d secrets", maxWebhookSecrets)
	}
	for _, secret := range w.Secrets {
		if _, err := webhook.ParseSecret(secret.Reveal()); err != nil {
			k.fail(path("secrets"), secret,
				"must be whsec_ followed by 24 to 64 bytes in base64; generate a secret with hawser token webhook (%v)",
				err)
		}
	}
}

// webhookWarnings returns warnings about unencrypted webhooks, about events that could
// expire during retries, and about patterns that select nothing.
func (c Config) webhookWarnings() (all []string) {
	for _, w := range resolveWebhooks(slices.Concat(c.Webhooks, c.protocolWebhooks())) {
		if u, err := url.Parse(w.URL); err == nil && u.Scheme == "http" && !isLoopback(u.Hostname()) {
			all = append(all,
				fmt.Sprintf("webhook %s does not use TLS: events are sent unencrypted; use https://", w.Name))
		}
		if w.GiveUp >= c.Journal.Age {
			all = append(all, fmt.Sprintf("webhook %s: give_up (%s) is not less than journal.age (%s), "+
				"so events can expire from the journal while they are still being retried",
				w.Name, textfile.Duration(w.GiveUp), textfile.Duration(c.Journal.Age)))
		}
	}
	hasImpliedRules := c.anyProtocol(func(s module.Summary) bool { return s.AdmitsClients })
	for _, w := range c.Webhooks {
		all = append(all, c.WebhookChannelWarnings(w, hasImpliedRules)...)
	}
	return all
}

// Receivers returns the webhooks in the form that package webhook uses. It reads each
// secrets_file.
func (c Config) Receivers() (all []webhook.Receiver, err error) {
	for _, w := range resolveWebhooks(c.Webhooks) {
		r := webhook.Receiver{
			Name:        w.Name,
			URL:         w.URL,
			Events:      w.Events,
			Tenants:     w.Tenants,
			Channels:    w.Channels,
			Batch:       w.Batch,
			Concurrency: w.Concurrency,
			Timeout:     w.Timeout,
			GiveUp:      w.GiveUp,
		}
		if r.Secrets, err = w.readSecrets(); err != nil {
			return nil, fmt.Errorf("webhook %s: %w", w.Name, err)
		}
		all = append(all, r)
	}
	for _, s := range sectionsOf[module.WebhookSource](&c) {
		receivers, err := s.Receivers()
		if err != nil {
			return nil, err
		}
		all = append(all, receivers...)
	}
	return all, nil
}

func (w Webhook) readSecrets() (all [][]byte, err error) {
	for _, text := range w.Secrets {
		secret, err := webhook.ParseSecret(text.Reveal())
		if err != nil {
			return nil, fmt.Errorf("secrets: %w", err)
		}
		all = append(all, secret)
	}
	if w.SecretsFile == "" {
		return all, nil
	}
	text, err := textfile.Read(w.SecretsFile)
	if err != nil {
		return nil, fmt.Errorf("secrets_file: %w", err)
	}
	number := 0
	for line := range strings.Lines(text) {
		number++
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		secret, err := webhook.ParseSecret(line)
		if err != nil {
			return nil, fmt.Errorf("secrets_file: %s:%d: %w", w.SecretsFile, number, err)
		}
		all = append(all, secret)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("secrets_file: %s contains no secrets", w.SecretsFile)
	}
	return all, nil
}
