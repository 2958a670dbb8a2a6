package pushernode

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"time"

	"hawser/edge/auth"
	"hawser/edge/protocols/module"
	"hawser/edge/protocols/pusher"
	"hawser/proto/names"
	"hawser/proto/support/bytesize"
	"hawser/proto/support/secret"
	"hawser/proto/textfile"
)

// Section holds the keys of the pusher section.
type Section struct {
	// CacheAge is how long a cache channel retains its last event. Default 30m. A value of 0s
	// disables caching, which saves up to four JetStream streams. A rule with "class: history"
	// uses its own retention.
	CacheAge time.Duration `yaml:"cache_age" range:"0s..720h" reload:"live" scope:"cluster"`
	// Apps lists the applications, in addition to those of registered tenants.
	Apps []App `yaml:"apps" reload:"live" scope:"confidential"`
}

// App holds the credentials and settings of one application.
type App struct {
	// ID is the app ID, which backends use in the paths of the HTTP API. It may contain
	// letters, digits, underscores and hyphens. Required.
	ID string `yaml:"id"`
	// Key is the app key, which clients use to connect to /app/KEY. It may contain letters,
	// digits, underscores and hyphens. The key is public: anyone who has it can connect and
	// subscribe to the tenant's public channels. Required.
	Key string `yaml:"key"`
	// Secret is the app secret, with which backends sign API requests and subscriptions. Required
	// unless secret_file is set.
	Secret secret.Text `yaml:"secret,omitempty"`
	// SecretFile is a file that contains the app secret.
	SecretFile string `yaml:"secret_file,omitempty"`
	// Tenant is the tenant of the app's clients and channels. Each app needs its own tenant. By
	// default, it is the app ID.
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
	MaxEventBytes bytesize.Size `yaml:"max_event_bytes,omitempty" range:"1KiB..64MiB"`
	// SubscriptionCount sends the event pusher:subscription_count to the subscribers of a channel
	// when their number changes. It does not apply to presence channels. Default false.
	SubscriptionCount bool `yaml:"subscription_count,omitempty"`
	// WebhookURL is the address to which the app's webhooks are posted, in Pusher's format and
	// signed with the app secret.
	WebhookURL string `yaml:"webhook_url,omitempty"`
	// WebhookEvents are the webhook events to send: channel_occupied, channel_vacated,
	// member_added, member_removed, client_event or cache_miss. An empty list selects all events.
	WebhookEvents []string `yaml:"webhook_events,omitempty"`
}

// ListOwners implements module.SecretOwner.
func (s *Section) ListOwners(tenantBySecret map[string]string) {
	for _, a := range s.Apps {
		tenantBySecret[a.Secret.Reveal()] = cmp.Or(a.Tenant, a.ID)
	}
}

// devApp is the app of "hawser dev".
var devApp = App{ID: "dev", Key: "dev", Secret: "dev", Tenant: "demo", ClientEvents: true}

const (
	defaultCacheAge = 30 * time.Minute // the same as Pusher's service
	minCacheAge     = 2 * time.Minute  // the minimum of channels[].history_age
	maxNameBytes    = 64
	minSecretBytes  = 16 // Pusher's service issues secrets of 20 characters
)

// resolve returns the app with its defaults applied.
func (a App) resolve() App {
	a.Tenant, a.MaxEventBytes = cmp.Or(a.Tenant, a.ID), cmp.Or(a.MaxEventBytes, pusher.DefaultMaxEventBytes)
	return a
}

// IsDev reports whether a has the credentials of "hawser dev".
func (a App) IsDev() bool {
	return a.ID == devApp.ID && a.Key == devApp.Key && a.Secret == devApp.Secret
}

// WithDefaults implements module.Item.
func (a App) WithDefaults() module.Item { return a.resolve() }

// Syntax implements module.Item.
func (App) Syntax() (noun, required, example string) {
	return "app", `"id", "key" and "secret"`, `[{id: shop, key: shop-key, secret: ...}]`
}

//go:embed section.go
var source string

// Source implements module.Section.
func (*Section) Source() string { return source }

// SetDefaults implements module.Section.
func (s *Section) SetDefaults(dev bool) {
	s.CacheAge = defaultCacheAge
	if dev {
		s.Apps = []App{devApp}
	}
}

// Check implements module.Section.
func (s *Section) Check(k module.Checker, n module.Surroundings) {
	s.checkWebhooks(k, n)
	if s.CacheAge > 0 && s.CacheAge < minCacheAge {
		k.Fail("pusher.cache_age", s.CacheAge, "must be 0s or at least %s", textfile.Duration(minCacheAge))
	}
	first := map[[2]string]int{} // the first app that uses each value of a key
	for i, app := range s.Apps {
		app = app.resolve()
		path := func(name string) string { return fmt.Sprintf("pusher.apps[%d].%s", i, name) }
		for _, field := range [][2]string{{"id", app.ID}, {"key", app.Key}, {"tenant", app.Tenant}} {
			name, value := field[0], field[1]
			switch j, used := first[field]; {
			case !names.IsToken(value) || len(value) > maxNameBytes:
				k.Fail(path(name), value, "must consist of 1 to %d letters, digits, underscores and hyphens",
					maxNameBytes)
			case used:
				k.Fail(path(name), value, "is already used by pusher.apps[%d]", j)
			default:
				first[field] = i
			}
		}
		if app.Tenant == names.Reserved {
			k.Fail(path("tenant"), app.Tenant, "is a reserved name; choose another tenant")
		}
		if (app.Secret == "") == (app.SecretFile == "") {
			k.Fail(path("secret"), app.Secret,
				"set either secret or secret_file; generate a secret with hawser token keygen")
		}
		k.CheckTags(app, path(""))
	}
}

// Warnings returns warnings about weak secrets, and about settings that other settings defeat.
func (s *Section) Warnings(n module.Surroundings) (all []string) {
	for i, app := range s.Apps {
		if j := slices.IndexFunc(n.Rules, isTokenCatchAll); j >= 0 && !app.PublicChannels && !app.IsDev() {
			all = append(all, fmt.Sprintf("pusher.apps[%d].public_channels: channels[%d] (\">\") requires a token, "+
				"so Pusher clients can subscribe only to public channels that an earlier rule allows; "+
				"set public_channels to open the other public channels of the tenant %s", i, j, app.resolve().Tenant))
		}
		if n.MaxPayload > 0 && app.MaxEventBytes > n.MaxPayload {
			all = append(all,
				fmt.Sprintf("pusher.apps[%d].max_event_bytes %s: the embedded NATS server accepts messages up to %s, "+
					"so larger events fail with status 413", i, app.MaxEventBytes, n.MaxPayload))
		}
		secret, err := app.Secret.OrFile(app.SecretFile)
		if err == nil && len(secret) < minSecretBytes && !(app.IsDev() && n.IsLocal) {
			all = append(all, fmt.Sprintf("pusher.apps[%d].secret: the secret is shorter than %d bytes, "+
				"so a client could guess it from a signature; generate a secret with hawser token keygen",
				i, minSecretBytes))
		}
	}
	return all
}

// ReadApps returns the apps in the form that package pusher uses. It reads each secret_file.
func (s *Section) ReadApps() (all []pusher.App, err error) {
	for i, a := range s.Apps {
		a = a.resolve()
		app := pusher.App{
			ID:                a.ID,
			Key:               a.Key,
			Tenant:            a.Tenant,
			ClientEvents:      a.ClientEvents,
			MaxEventBytes:     int(a.MaxEventBytes),
			SubscriptionCount: a.SubscriptionCount,
		}
		if app.Secret, err = a.Secret.OrFile(a.SecretFile); err != nil {
			return nil, fmt.Errorf("pusher.apps[%d].secret_file: %w", i, err)
		}
		all = append(all, app)
	}
	return all, nil
}

// hasOwnApp reports whether there is an app other than that of "hawser dev".
func (s *Section) hasOwnApp() bool {
	return slices.ContainsFunc(s.Apps, func(a App) bool { return !a.IsDev() })
}

// CheckFiles implements module.Section.
func (s *Section) CheckFiles() error {
	_, err := s.ReadApps()
	return err
}

// Normalize implements module.Section. A file that cannot be read counts as empty.
func (s *Section) Normalize(func(string) string) {
	s.Apps = slices.Clone(s.Apps)
	for i, a := range s.Apps {
		text, _ := a.Secret.OrFile(a.SecretFile)
		s.Apps[i].Secret, s.Apps[i].SecretFile = secret.Text(text), ""
	}
	slices.SortFunc(s.Apps, func(a, b App) int { return strings.Compare(a.ID, b.ID) })
}

// Summarize implements module.Section.
func (s *Section) Summarize() module.Summary {
	sum := module.Summary{
		Name:           "Pusher",
		AdmitsClients:  s.hasOwnApp(),
		Authenticates:  s.hasOwnApp(),
		AddsChannels:   s.hasOwnApp(),
		AdmitsBackends: len(s.Apps) > 0,
		Credentials:    map[string]string{},
	}
	for _, app := range s.Apps {
		sum.Credentials[app.resolve().Tenant] = "the Pusher app " + app.ID
		if app.IsDev() {
			sum.DevPath, sum.DevNote = "/app/dev", "app id, key and secret are dev"
		}
	}
	return sum
}

// ConfigureVerifier implements module.KeySource. The clients of an app need no token.
func (s *Section) ConfigureVerifier(c *auth.Config) error {
	c.KeysOptional = c.KeysOptional || s.hasOwnApp()
	return nil
}
