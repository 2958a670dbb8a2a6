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
	"hawser/proto/names"
	"hawser/proto/support/spell"
	"hawser/proto/textfile"
)

// Webhook is a URL that gets events.
type Webhook struct {
	// Name identifies the webhook in logs and in hawser webhook: letters, digits, _ and -.
	// Delivery progress is stored under this name, so renaming the webhook resets it. Required.
	Name string `yaml:"name"`
	// URL is the address that events are posted to. Use https unless the network is
	// private. Redirects are not followed. Required.
	URL string `yaml:"url"`
	// Secrets sign the requests as specified by Standard Webhooks. Each is whsec_ followed
	// by 24 to 64 bytes in base64; hawser token webhook generates one. A request has one
	// signature for each secret, which allows rotation.
	Secrets []Secret `yaml:"secrets,omitempty"`
	// SecretsFile names a file with additional secrets, one on each line. It is read again
	// on SIGHUP.
	SecretsFile string `yaml:"secrets_file,omitempty"`
	// Events lists the event types to send, such as session.closed. Empty means all.
	Events []string `yaml:"events,omitempty"`
	// Tenants lists the tenants whose events are sent. Empty means all.
	Tenants []string `yaml:"tenants,omitempty"`
	// Channels lists patterns of the channels for which channel.occupied and
	// channel.vacated are sent. Empty means none. A new pattern applies only to later
	// subscriptions.
	Channels []string `yaml:"channels,omitempty"`
	// Batch is the maximum number of events in a request. Default 1: the body is the event.
	// With a higher value the body is always a JSON array.
	Batch int `yaml:"batch,omitempty" range:"1..100"`
	// Concurrency is the maximum number of concurrent requests. Default 8. Some are kept
	// free for other users and tenants. The events of one session are always sent in order.
	Concurrency int `yaml:"concurrency,omitempty" range:"1..64"`
	// Timeout is how long a request may take. Default 15s.
	Timeout time.Duration `yaml:"timeout,omitempty" range:"1s..1m"`
	// GiveUp is the age at which a failing event becomes a dead letter. Default 72h. hawser
	// webhook replay can send it again until the journal discards it (journal.age).
	GiveUp time.Duration `yaml:"give_up,omitempty" range:"1m..8760h"`
}

// resolve fills what a webhook leaves to its defaults.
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
		return fmt.Errorf("want a mapping with name, url and secrets, found %s", kindName(n))
	}
	return decodeFields(n, reflect.ValueOf(w).Elem())
}

const (
	maxWebhooks      = 16 // each reads the journal
	maxWebhookName   = 64 // bytes; it is a token of NATS subjects
	maxSigningInHand = 5  // secrets of one webhook
)

// webhooks checks the receivers of events.
func (k *checker) webhooks(c Config) {
	if len(c.Webhooks) > maxWebhooks {
		k.fail("webhooks", len(c.Webhooks), "at most %d", maxWebhooks)
	}
	if len(c.Webhooks) > 0 && (c.Journal.Mode == JournalOff || c.NATS.URL == "" && !c.NATS.JetStream) {
		k.fail("webhooks", len(c.Webhooks), "journal.mode prefer or require beside it, and nats.jetstream on: events come from the journal")
	}
	for i, w := range c.Webhooks {
		path := func(name string) string { return fmt.Sprintf("webhooks[%d].%s", i, name) }
		if !names.IsToken(w.Name) || len(w.Name) > maxWebhookName {
			k.fail(path("name"), w.Name, "1 to %d letters, digits, _ and -", maxWebhookName)
		}
		if j := slices.IndexFunc(c.Webhooks[:i], func(other Webhook) bool { return other.Name == w.Name }); j >= 0 {
			k.fail(path("name"), w.Name, "a name of its own: webhook %d has it", j+1)
		}
		if u, err := url.Parse(w.URL); err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
			k.fail(path("url"), w.URL, "https:// or http:// with a host, such as https://app.example.org/hawser")
		}
		k.signing(w, path)
		for _, kind := range w.Events {
			if !slices.Contains(webhook.Types, kind) {
				k.fail(path("events"), kind, "%s%s", orWords(webhook.Types), spell.DidYouMean(kind, webhook.Types))
			}
		}
		for _, tenant := range w.Tenants {
			if err := names.CheckTenant(tenant); err != nil {
				k.fail(path("tenants"), tenant, "names of letters, digits, _ and -")
			}
		}
		if len(w.Channels) == 0 && (slices.Contains(w.Events, webhook.ChannelOccupied) || slices.Contains(w.Events, webhook.ChannelVacated)) {
			k.fail(path("channels"), "", "patterns of channels, as events has those of channels")
		}
		for _, pattern := range w.Channels {
			if err := names.CheckPattern(pattern); err != nil {
				k.fail(path("channels"), pattern, `tokens of letters, digits, _ and - with dots between, "*" for one, a last ">" for the rest`)
			}
		}
		k.tags(reflect.ValueOf(w.resolve()), path(""))
	}
}

// signing checks the secrets of a webhook.
func (k *checker) signing(w Webhook, path func(string) string) {
	if len(w.Secrets) == 0 && w.SecretsFile == "" {
		k.fail(path("secrets"), "", "a secret, or secrets_file: hawser token webhook makes one")
	}
	if len(w.Secrets) > maxSigningInHand {
		k.fail(path("secrets"), len(w.Secrets), "at most %d", maxSigningInHand)
	}
	for _, secret := range w.Secrets {
		if _, err := webhook.ParseSecret(secret.Reveal()); err != nil {
			k.fail(path("secrets"), secret, "whsec_ and 24 to 64 bytes in base64; hawser token webhook makes one (%v)", err)
		}
	}
}

// webhookWarnings are about events that others may read, or that come too late.
func (c Config) webhookWarnings() (all []string) {
	for _, w := range resolveWebhooks(c.Webhooks) {
		if u, err := url.Parse(w.URL); err == nil && u.Scheme == "http" && !isLoopback(u.Hostname()) {
			all = append(all, fmt.Sprintf("webhook %s without TLS: its events cross the network readable; use https://", w.Name))
		}
		if w.GiveUp >= c.Journal.Age {
			all = append(all, fmt.Sprintf("webhook %s: give_up %s is not below journal.age %s, so the journal forgets events that are still tried", w.Name, textfile.Duration(w.GiveUp), textfile.Duration(c.Journal.Age)))
		}
	}
	return all
}

// Receivers returns the webhooks as package webhook has them. It reads their
// secrets_file.
func (c Config) Receivers() (all []webhook.Receiver, err error) {
	for _, w := range resolveWebhooks(c.Webhooks) {
		r := webhook.Receiver{Name: w.Name, URL: w.URL, Events: w.Events, Tenants: w.Tenants, Channels: w.Channels, Batch: w.Batch,
			Concurrency: w.Concurrency, Timeout: w.Timeout, GiveUp: w.GiveUp}
		if r.Secrets, err = w.readSecrets(); err != nil {
			return nil, fmt.Errorf("webhook %s: %w", w.Name, err)
		}
		all = append(all, r)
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
		if line = strings.TrimSpace(line); line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		secret, err := webhook.ParseSecret(line)
		if err != nil {
			return nil, fmt.Errorf("secrets_file: %s:%d: %w", w.SecretsFile, number, err)
		}
		all = append(all, secret)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("secrets_file: %s has no secret", w.SecretsFile)
	}
	return all, nil
}
