package centrifugonode

import (
	_ "embed"
	"fmt"
	"slices"
	"time"

	"hawser/edge/auth"
	"hawser/edge/protocols/centrifugo"
	"hawser/edge/protocols/module"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/secret"
	"hawser/proto/textfile"
)

// Section holds the keys of the centrifugo section.
type Section struct {
	// Tenant is the tenant of all clients and backends that use the Centrifugo protocol. If
	// this setting is empty, the protocol is disabled. The "hawser dev" command sets it to
	// "demo". A change closes the Centrifugo connections of the previous tenant.
	Tenant string `yaml:"tenant" reload:"live" scope:"cluster"`
	// TokenSecret is the HMAC secret for connection and subscription tokens in Centrifugo's
	// format. In these tokens, the "exp" and "aud" claims are optional. Other tokens are verified
	// according to the auth section. Use a secret of at least 32 bytes that differs from
	// auth.hmac_secret.
	TokenSecret secret.Text `yaml:"token_secret" reload:"live" scope:"confidential"`
	// TokenPreviousSecret is the previous value of token_secret during a rotation. Its tokens
	// remain valid until you remove this setting.
	TokenPreviousSecret secret.Text `yaml:"token_previous_secret" reload:"live" scope:"confidential"`
	// TokenPublicKeyFile is a PEM file with an RSA, EC or Ed25519 public key for tokens in
	// Centrifugo's format. Unless token_audience is set, use a key that signs tokens for no other
	// service.
	TokenPublicKeyFile string `yaml:"token_public_key_file" reload:"live" scope:"cluster"`
	// TokenAudience is the value that the "aud" claim of tokens in Centrifugo's format must
	// contain.
	TokenAudience string `yaml:"token_audience" reload:"live" scope:"cluster"`
	// TokenIssuer is the value that the "iss" claim of tokens in Centrifugo's format must have.
	TokenIssuer string `yaml:"token_issuer" reload:"live" scope:"cluster"`
	// APIKey is a key that backends can send in the X-API-Key header to use all methods of
	// Centrifugo's HTTP API. The keys in applications.keys are accepted as well.
	APIKey secret.Text `yaml:"api_key" reload:"live" scope:"confidential"`
	// InternalAPI serves Centrifugo's HTTP API only on applications.listen, like Centrifugo's internal
	// port. Default false, which serves it on the client port too.
	InternalAPI bool `yaml:"internal_api" reload:"live" scope:"cluster"`
	// ForcePushJoinLeave lists channel patterns, such as "chat:*". In these channels, Centrifugo
	// clients receive join and leave events even if they do not set the joinLeave option. The
	// channel's rule must enable presence. A change applies to new subscriptions.
	ForcePushJoinLeave []string `yaml:"force_push_join_leave" reload:"live" scope:"cluster"`
	// Anonymous selects which Centrifugo clients may connect without a user. Default token. With
	// "token", they need a token with an empty user claim, unless auth.allow_anonymous is set. With
	// "allow", they need no token. With "refuse", only a connect proxy or the connect hook can admit them.
	Anonymous string `yaml:"anonymous" enum:"token,allow,refuse" reload:"live" scope:"cluster"`
	// PersonalPrefix subscribes each Centrifugo client to the channel whose name is this prefix
	// followed by its user, such as "personal:#42" for the prefix "personal:#". The user must come
	// from a token or a connect proxy.
	PersonalPrefix string `yaml:"personal_prefix" reload:"live" scope:"cluster"`
	// Proxies lists the HTTP endpoints of a backend that was written for Centrifugo's proxies. A
	// subscribe or publish proxy decides for the tenant's channels whose rule sets "app", instead of
	// the hooks. The first proxy that has the right type and namespace is called.
	Proxies []Proxy `yaml:"proxies" reload:"live" scope:"confidential"`
	// Namespaces holds the permissions of Centrifugo's namespaces. Like a proxy, they decide for
	// the tenant's channels whose rule sets "app". A change does not end existing subscriptions.
	Namespaces []Namespace `yaml:"namespaces" reload:"live" scope:"cluster"`
}

// Proxy is an endpoint that receives one type of event in Centrifugo's format.
type Proxy struct {
	// Type is the event that the endpoint handles. Required.
	Type string `yaml:"type" enum:"connect,refresh,subscribe,publish,rpc"`
	// URL is the http or https address to which the node posts the requests. Required.
	URL string `yaml:"url"`
	// Namespaces restricts the proxy to the channels or the RPC methods of these namespaces. The
	// name "" stands for those without a colon. An empty list selects all namespaces.
	Namespaces []string `yaml:"namespaces,omitempty"`
	// Timeout is the time limit for the response. Default 3s.
	Timeout time.Duration `yaml:"timeout,omitempty" range:"10ms..1m"`
	// Headers are the names of the handshake headers to forward, such as Cookie and Authorization.
	Headers []string `yaml:"headers,omitempty"`
	// EmulatedHeaders are the names of the headers to forward from the client's connect command.
	// Do not list a header that a reverse proxy sets, because the client could forge it.
	EmulatedHeaders []string `yaml:"emulated_headers,omitempty"`
	// StaticHeaders are sent with every request, and have the form "Name: value". A forwarded
	// header of the same name takes precedence.
	StaticHeaders []secret.Text `yaml:"static_headers,omitempty"`
	// Binary sends payloads in the "b64data" field, so that they need not be JSON. Default false.
	Binary bool `yaml:"binary,omitempty"`
	// IncludeMeta sends the connection's "meta" with each request. Default false.
	IncludeMeta bool `yaml:"include_meta,omitempty"`
	// Concurrent lets a publish or RPC proxy handle up to 8 requests of a connection at once.
	// Default false, which sends them one at a time and in order.
	Concurrent bool `yaml:"concurrent,omitempty"`
	// Statuses turns HTTP statuses into refusals, as in "403 error 103 permission denied",
	// "429 temporary 111 slow down" or "401 disconnect 4501 unauthorized". Any other status except
	// 200 is a failure.
	Statuses []string `yaml:"statuses,omitempty"`
}

// Namespace holds the permissions of a Centrifugo namespace.
type Namespace struct {
	// Name is the text before the first colon of a channel's name. The name "" stands for the
	// channels without a colon. If it is listed, the channels of unlisted namespaces are unknown,
	// unless they have their own rule.
	Name string `yaml:"name"`
	// Allow lists Centrifugo's options without their prefix "allow_": subscribe_for_client,
	// subscribe_for_anonymous, user_limited_channels and recovery, and also publish, history and
	// presence with the endings _for_client, _for_subscriber and _for_anonymous. The options for
	// history, recovery and presence restrict Centrifugo clients, and also the clients of other
	// protocols if the rule sets "subscribe: app".
	Allow []string `yaml:"allow,omitempty"`
	// ChannelRegex is a regular expression that the text after the colon must match. Without it,
	// the names of the channels must be ASCII.
	ChannelRegex string `yaml:"channel_regex,omitempty"`
}

// devSecret is the token secret of "hawser dev". Centrifugo's examples use the same one.
const devSecret = "secret"

//go:embed section.go
var source string

// Source implements module.Section.
func (*Section) Source() string { return source }

// SetDefaults implements module.Section.
func (s *Section) SetDefaults(dev bool) {
	s.Anonymous = "token"
	if dev {
		s.Tenant, s.TokenSecret = "demo", devSecret
	}
}

// HasKeys reports whether tokens in Centrifugo's format can be verified.
func (s *Section) HasKeys() bool {
	return s.Tenant != "" && (s.TokenSecret != "" || s.TokenPublicKeyFile != "")
}

func (s *Section) admitsTokenless() bool {
	return s.Tenant != "" && (s.Anonymous == "allow" || s.hasProxy("connect"))
}

// keys returns the keys for tokens in Centrifugo's format. It reads
// centrifugo.token_public_key_file.
func (s *Section) keys() (auth.CentrifugoKeys, error) {
	keys := auth.CentrifugoKeys{Tenant: s.Tenant, Secret: s.TokenSecret.Reveal(), PreviousSecret: s.TokenPreviousSecret.Reveal(),
		Audience: s.TokenAudience, Issuer: s.TokenIssuer}
	if s.TokenPublicKeyFile == "" {
		return keys, nil
	}
	var err error
	if keys.PublicKey, err = textfile.Read(s.TokenPublicKeyFile); err != nil {
		return keys, fmt.Errorf("centrifugo.token_public_key_file: %w", err)
	}
	return keys, nil
}

// Check implements module.Section.
func (s *Section) Check(k module.Checker, n module.Surroundings) {
	switch {
	case s.Tenant == "" && s.TokenSecret+s.TokenPreviousSecret+s.APIKey == "" && s.TokenPublicKeyFile == "" && len(s.ForcePushJoinLeave)+len(s.Proxies)+len(s.Namespaces) == 0:
	case s.Tenant == "" && s.TokenSecret == devSecret: // the protocol was disabled for "hawser dev"
	case s.Tenant == "":
		k.Fail("centrifugo.tenant", s.Tenant, "required if any other key of the centrifugo section is set")
	case names.CheckTenant(s.Tenant) != nil:
		k.Fail("centrifugo.tenant", s.Tenant, "must be a single name of letters, digits, underscores and hyphens")
	}
	s.checkPolicy(k)
	for _, pattern := range s.ForcePushJoinLeave {
		k.CheckPattern("centrifugo.force_push_join_leave", pattern)
	}
	if s.TokenPreviousSecret != "" && s.TokenSecret == "" {
		k.Fail("centrifugo.token_previous_secret", s.TokenPreviousSecret, "requires centrifugo.token_secret")
	}
	for _, one := range []struct {
		key   string
		value secret.Text
	}{{"centrifugo.token_secret", s.TokenSecret}, {"centrifugo.token_previous_secret", s.TokenPreviousSecret}} {
		if one.value != "" && slices.Contains(n.HMACSecrets, one.value) {
			k.Fail(
				one.key,
				one.value,
				"must differ from auth.hmac_secret and auth.hmac_previous; otherwise a token for any tenant would be accepted in centrifugo.tenant",
			)
		}
	}
}

// Warnings returns warnings about secrets that can be guessed, and about channels that
// Centrifugo would protect because of their names.
func (s *Section) Warnings(n module.Surroundings) []string {
	all := s.policyWarnings(n)
	if n.IsLocal {
		return all
	}
	if rule, known := channelrule.Find(n.Rules, s.Tenant, "$private"); s.Tenant != "" && known && rule.Subscribe == channelrule.Allow {
		all = append(all, `channels: every client may subscribe to channels that start with "$", which Centrifugo treats as private; `+
			`add a first rule such as {pattern: "$*", subscribe: token}`)
	}
	if n := len(s.TokenSecret.Reveal()); n > 0 && n < minSecretBytes {
		all = append(all, fmt.Sprintf("centrifugo.token_secret: the secret is only %d bytes long, so anyone who has a token may be able to guess it; "+
			"use at least %d random bytes", n, minSecretBytes))
	}
	if n := len(s.APIKey.Reveal()); n > 0 && n < minSecretBytes/2 && !s.InternalAPI {
		all = append(all, fmt.Sprintf("centrifugo.api_key: the key is only %d bytes long, and the API is served on the client port; "+
			"use at least %d random bytes", n, minSecretBytes/2))
	}
	return all
}

// minSecretBytes is the minimum key length for HS256 (RFC 7518, section 3.2).
const minSecretBytes = 32

// ConfigureVerifier implements module.KeySource.
func (s *Section) ConfigureVerifier(c *auth.Config) (err error) {
	c.KeysOptional = c.KeysOptional || s.admitsTokenless()
	if s.HasKeys() {
		c.Centrifugo, err = s.keys()
	}
	return err
}

// CheckFiles implements module.Section.
func (s *Section) CheckFiles() error { return s.ConfigureVerifier(new(auth.Config)) }

// Normalize implements module.Section.
func (s *Section) Normalize(hashPEM func(path string) string) {
	s.TokenPublicKeyFile = hashPEM(s.TokenPublicKeyFile)
}

// Summarize implements module.Section.
func (s *Section) Summarize() module.Summary {
	sum := module.Summary{
		Name:           "Centrifugo",
		AdmitsClients:  s.HasKeys() || s.admitsTokenless(),
		Authenticates:  s.HasKeys() || s.Tenant != "" && s.hasProxy("connect"),
		Decides:        s.Tenant != "" && (len(s.Namespaces) > 0 || s.hasProxy("subscribe", "publish")),
		AdmitsBackends: s.APIKey != "",
		APITenant:      s.Tenant,
		HasCommonKeys:  true,
		TokenSecrets: []module.TokenSecret{
			{Key: "centrifugo.token_secret", PublicKey: "centrifugo.token_public_key_file", Value: s.TokenSecret},
			{Key: "centrifugo.token_previous_secret", PublicKey: "centrifugo.token_public_key_file", Value: s.TokenPreviousSecret},
		},
	}
	if sum.AdmitsClients || s.APIKey != "" {
		sum.Credentials = map[string]string{s.Tenant: "the keys in the centrifugo section"}
	}
	if s.Tenant != "" {
		sum.DevPath, sum.DevNote = centrifugo.Path, "tenant "+s.Tenant
	}
	return sum
}
