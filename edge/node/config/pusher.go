package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"hawser/edge/protocols/pusher"
	"hawser/proto/names"
	"hawser/proto/textfile"
)

// Pusher holds the keys of the pusher section.
type Pusher struct {
	// CacheAge is how long a cache channel retains its last event. Default 30m. A value of 0s
	// disables caching, which saves up to four JetStream streams and some NATS traffic. If the
	// channel's rule has "class: history", the retention of that rule applies instead.
	CacheAge time.Duration `yaml:"cache_age" range:"0s..720h"`
	// Apps lists the applications. If the list is empty, the protocol is disabled. In
	// HAWSER_PUSHER_APPS or --pusher.apps, write the list on one line.
	Apps []PusherApp `yaml:"apps" reload:"live"`
}

// PusherApp holds the credentials and settings of one application.
type PusherApp struct {
	// ID is the app ID, which backends use in the paths of the HTTP API. It may contain
	// letters, digits, underscores and hyphens. Required.
	ID string `yaml:"id"`
	// Key is the app key, which clients use to connect to /app/KEY. It may contain letters,
	// digits, underscores and hyphens. The key is public: anyone who has it can connect and
	// subscribe to the tenant's public channels. Required.
	Key string `yaml:"key"`
	// Secret is the app secret, with which backends sign API requests and subscriptions.
	// Generate a secret with "hawser token keygen". Required unless secret_file is set.
	Secret Secret `yaml:"secret,omitempty"`
	// SecretFile is a file that contains the app secret. The node rereads the file on SIGHUP.
	SecretFile string `yaml:"secret_file,omitempty"`
	// Tenant is the tenant of the app's clients and channels. Each app needs its own tenant.
	// If this setting is empty, the app ID is used.
	Tenant string `yaml:"tenant,omitempty"`
	// ClientEvents allows clients to send events to the private and presence channels to which
	// they are subscribed. Default false.
	ClientEvents bool `yaml:"client_events,omitempty"`
	// PublicChannels lets anyone subscribe to the tenant's public channels even if the rule ">"
	// has "subscribe: token", as in the starter configuration. More specific rules still apply.
	// Default false.
	PublicChannels bool `yaml:"public_channels,omitempty"`
	// MaxEventBytes is the maximum size of an event's data. Default 10KiB. The message limit of
	// NATS also applies, and so does edge.max_message_bytes for client events.
	MaxEventBytes Size `yaml:"max_event_bytes,omitempty" range:"1KiB..64MiB"`
	// SubscriptionCount sends the event pusher:subscription_count to the subscribers of a channel
	// when their number changes. It does not apply to presence channels. Default false.
	SubscriptionCount bool `yaml:"subscription_count,omitempty"`
	// WebhookURL is the address to which the app's webhooks are posted, in Pusher's format and
	// signed with the app secret. If this setting is empty, no webhooks are sent.
	WebhookURL string `yaml:"webhook_url,omitempty"`
	// WebhookEvents are the webhook events to send: channel_occupied, channel_vacated,
	// member_added, member_removed, client_event or cache_miss. An empty list selects all events.
	WebhookEvents []string `yaml:"webhook_events,omitempty"`
}

// devPusherApp is the app of "hawser dev".
var devPusherApp = PusherApp{ID: "dev", Key: "dev", Secret: "dev", Tenant: "demo", ClientEvents: true}

const (
	defaultPusherCacheAge = 30 * time.Minute // the same as Pusher's service
	minPusherCacheAge     = 2 * time.Minute  // the minimum of channels[].history_age
	maxPusherNameBytes    = 64
	minPusherSecretBytes  = 16 // Pusher's service issues secrets of 20 characters
)

// resolve returns the app with its defaults applied.
func (a PusherApp) resolve() PusherApp {
	a.Tenant, a.MaxEventBytes = cmp.Or(a.Tenant, a.ID), cmp.Or(a.MaxEventBytes, pusher.DefaultMaxEventBytes)
	return a
}

// IsDev reports whether a has the credentials of "hawser dev".
func (a PusherApp) IsDev() bool {
	return a.ID == devPusherApp.ID && a.Key == devPusherApp.Key && a.Secret == devPusherApp.Secret
}

func decodePusherApp(n *yaml.Node, a *PusherApp) error {
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("expected a mapping with the keys \"id\", \"key\" and \"secret\", found %s", kindName(n))
	}
	return decodeFields(n, reflect.ValueOf(a).Elem())
}

// checkPusher validates the pusher section.
func (k *checker) checkPusher(p Pusher) {
	if p.CacheAge > 0 && p.CacheAge < minPusherCacheAge {
		k.fail("pusher.cache_age", p.CacheAge, "must be 0s or at least %s", textfile.Duration(minPusherCacheAge))
	}
	first := map[[2]string]int{} // the first app that uses each value of a key
	for i, app := range p.Apps {
		app = app.resolve()
		path := func(name string) string { return fmt.Sprintf("pusher.apps[%d].%s", i, name) }
		for _, field := range [][2]string{{"id", app.ID}, {"key", app.Key}, {"tenant", app.Tenant}} {
			name, value := field[0], field[1]
			switch j, used := first[field]; {
			case !names.IsToken(value) || len(value) > maxPusherNameBytes:
				k.fail(path(name), value, "must consist of 1 to %d letters, digits, underscores and hyphens", maxPusherNameBytes)
			case used:
				k.fail(path(name), value, "is already used by pusher.apps[%d]", j)
			default:
				first[field] = i
			}
		}
		if app.Tenant == names.Reserved {
			k.fail(path("tenant"), app.Tenant, "is a reserved name; choose another tenant")
		}
		if (app.Secret == "") == (app.SecretFile == "") {
			k.fail(path("secret"), app.Secret, "set either secret or secret_file; generate a secret with hawser token keygen")
		}
		k.checkTags(reflect.ValueOf(app), path(""))
	}
}

// pusherWarnings returns warnings about weak secrets, and about settings that other settings defeat.
func (c Config) pusherWarnings() (all []string) {
	for i, app := range c.Pusher.Apps {
		if j := slices.IndexFunc(c.Rules(), isTokenCatchAll); j >= 0 && !app.PublicChannels && !app.IsDev() {
			all = append(all, fmt.Sprintf("pusher.apps[%d].public_channels: channels[%d] (\">\") requires a token, so Pusher clients can subscribe only to public channels that an earlier rule allows; set public_channels to open the other public channels of the tenant %s", i, j, app.resolve().Tenant))
		}
		if c.NATS.URL == "" && app.MaxEventBytes > natsPayload {
			all = append(all, fmt.Sprintf("pusher.apps[%d].max_event_bytes %s: the embedded NATS server accepts messages up to %s, so larger events fail with status 413", i, app.MaxEventBytes, natsPayload))
		}
		secret, err := app.Secret.orFile(app.SecretFile)
		if err == nil && len(secret) < minPusherSecretBytes && !(app.IsDev() && IsLocal(c.Edge.Listen)) {
			all = append(all, fmt.Sprintf("pusher.apps[%d].secret: the secret is shorter than %d bytes, so a client could guess it from a signature; generate a secret with hawser token keygen", i, minPusherSecretBytes))
		}
	}
	return all
}

// PusherApps returns the apps in the form that package pusher uses. It reads each secret_file.
func (c Config) PusherApps() (all []pusher.App, err error) {
	for i, a := range c.Pusher.Apps {
		a = a.resolve()
		app := pusher.App{ID: a.ID, Key: a.Key, Tenant: a.Tenant, ClientEvents: a.ClientEvents, MaxEventBytes: int(a.MaxEventBytes),
			SubscriptionCount: a.SubscriptionCount}
		if app.Secret, err = a.Secret.orFile(a.SecretFile); err != nil {
			return nil, fmt.Errorf("pusher.apps[%d].secret_file: %w", i, err)
		}
		all = append(all, app)
	}
	return all, nil
}

// hasOwnPusherApp reports whether there is an app other than that of "hawser dev".
func (c Config) hasOwnPusherApp() bool {
	return slices.ContainsFunc(c.Pusher.Apps, func(a PusherApp) bool { return !a.IsDev() })
}
