package config

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"hawser/cluster/peer"
	"hawser/edge/protocols/module"
	weborigin "hawser/proto/origin"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/plaintext"
	"hawser/proto/textfile"
)

// Warnings returns messages about settings that are valid but probably unintended. The node
// logs them at startup, and `hawser config check` prints them.
func (c Config) Warnings() []string {
	var all []string
	hasShared := c.Source != Awaited // otherwise, the shared settings are only placeholders
	if hasShared && len(c.Channels) == 0 && !c.anyProtocol(func(s module.Summary) bool { return s.AddsChannels }) {
		all = append(all, "channels: no rules are defined, so clients cannot use any channels")
	}
	if c.Auth.AllowAnonymous && !IsLocal(c.Edge.Listen) {
		all = append(all, "auth.allow_anonymous: anyone who can reach "+c.Edge.Listen+" can connect")
	}
	hasCookie := slices.ContainsFunc(c.Hooks.Headers, func(name string) bool {
		return strings.EqualFold(name, "Cookie")
	})
	admitsWithoutToken := hasCookie || c.Auth.AllowAnonymous
	if slices.Contains(c.Edge.Origins, "null") && admitsWithoutToken {
		all = append(all, "edge.origins null: any site can use a sandboxed frame to connect, either anonymously or "+
			"with the visitor's cookies; serve your pages over HTTP and list their origins instead")
	}
	all = append(all, c.acmeWarnings()...)
	for _, s := range c.Protocols() {
		all = append(all, s.Warnings(c.Surroundings())...)
	}
	if !c.ServesTLS() && !IsLocal(c.Edge.Listen) {
		all = append(all, "edge.listen "+c.Edge.Listen+
			" does not use TLS: tokens are sent unencrypted unless a load balancer terminates TLS")
	}
	for _, s := range c.ServerCertificates() {
		all = append(all, s.Warnings()...)
	}
	all = append(all, c.natsTLSWarnings()...)
	if !c.Admin.Guarded() && !IsLocal(c.Admin.Listen) {
		all = append(all, "admin.tokens: no tokens are configured, so the admin API is disabled on "+c.Admin.Listen+
			"; generate a token with hawser token admin")
	}
	if slices.ContainsFunc(c.Admin.Tokens, hasPlaceholderHash) {
		all = append(all, "admin.tokens: an entry still contains the all-zero example hash, "+
			"which does not match any token; generate a token with hawser token admin")
	}
	if c.Admin.Guarded() && c.Admin.TLSCertFile == "" && !IsLocal(c.Admin.Listen) {
		all = append(all, "admin.listen "+c.Admin.Listen+
			" does not use TLS: admin tokens are sent unencrypted; set admin.tls_cert_file and admin.tls_key_file")
	}
	if c.Applications.Listen != "" && c.Applications.TLSCertFile == "" && !IsLocal(c.Applications.Listen) {
		all = append(all, "applications.listen "+c.Applications.Listen+" does not use TLS: "+
			"API keys are sent unencrypted; set applications.tls_cert_file and applications.tls_key_file")
	}
	lacksAPIKeys := c.Applications.Listen != "" && len(c.Applications.Keys) == 0 && c.Applications.KeysFile == ""
	if hasShared && lacksAPIKeys && !c.anyProtocol(func(s module.Summary) bool { return s.AdmitsBackends }) {
		all = append(all, "applications.keys: no keys are configured, so no backend can call "+c.Applications.Listen+
			"; generate a key with hawser token app")
	}
	for _, trusted := range []struct {
		key      string
		networks []string
	}{{"edge.proxy_protocol_from", c.Edge.ProxyProtocolFrom}, {"edge.forwarded_from", c.Edge.ForwardedFrom}} {
		if i := slices.IndexFunc(trusted.networks, isEverywhere); i >= 0 {
			all = append(all, trusted.key+" "+trusted.networks[i]+": every address is trusted, "+
				"so any client can forge its IP address; list only the addresses of your proxies")
		}
	}
	if c.Admin.Pprof && !IsLocal(c.Admin.Listen) {
		all = append(all, "admin.pprof: anyone who can reach "+c.Admin.Listen+" can read this process's memory")
	}
	return slices.Concat(all, c.Auth.warnings(), c.publicSecretWarnings(), c.certificateWarnings(), c.webhookWarnings(),
		c.hookWarnings(), c.routeWarnings(), c.balancerWarnings(), c.conflictWarnings(), c.limitWarnings(),
		c.revokedWarnings())
}

// hasPlaceholderHash reports whether an admin.tokens entry contains the all-zero hash from
// the sample configuration.
func hasPlaceholderHash(entry string) bool {
	return strings.HasSuffix(entry, ":"+strings.Repeat("0", hex.EncodedLen(sha256.Size)))
}

// certificateWarnings warns if the node certificate was issued for a different node or
// cluster. It ignores unreadable files, which CheckFiles reports.
func (c Config) certificateWarnings() []string {
	if c.Cluster.TLSCertFile == "" {
		return nil
	}
	pair, err := textfile.KeyPair(c.Cluster.TLSCertFile, c.Cluster.TLSKeyFile)
	if err != nil {
		return nil
	}
	want := peer.Identity{Cluster: c.Cluster.Name, Node: c.Resolve().Node.ID}.String()
	if slices.ContainsFunc(pair.Leaf.URIs, func(u *url.URL) bool { return u.String() == want }) {
		return nil
	}
	return []string{
		fmt.Sprintf("cluster.tls_cert_file %s: the certificate was not issued for this node (%s), "+
			"so the node will not start; use this node's own certificate, or correct node.id or cluster.name",
			textfile.Name(c.Cluster.TLSCertFile), want),
	}
}

func isEverywhere(network string) bool {
	p, err := ParseNetwork(network)
	return err == nil && p.Bits() == 0
}

// balancerWarnings warns about listeners that load balancers cannot reach. Load balancers
// use the host of each node's peer address, because the placement ring stores no other
// address. Host names are not resolved.
func (c Config) balancerWarnings() (all []string) {
	advertised, _, _ := net.SplitHostPort(cmp.Or(c.Cluster.Advertise, c.Cluster.Listen))
	if c.Edge.BalancerListen == "" || isLoopback(advertised) {
		return nil
	}
	listeners := []listenAddress{{"edge.listen", c.Edge.Listen}}
	if !IsLocal(c.Applications.Listen) { // a loopback API listener is not advertised to load balancers
		listeners = append(listeners, listenAddress{"applications.listen", c.Applications.Listen})
	}
	bound, _, _ := net.SplitHostPort(c.Cluster.Listen) // differs from the advertised host if the node is behind NAT
	for _, l := range listeners {
		host, port, _ := net.SplitHostPort(l.address)
		if isAnyHost(host) || host == bound {
			continue
		}
		own, other := net.ParseIP(host), net.ParseIP(advertised)
		advertisesOtherIP := own != nil && other != nil && !own.Equal(other)
		if isLoopback(host) || advertisesOtherIP {
			all = append(all, fmt.Sprintf("%s %s: load balancers configured by xDS or \"hawser front\" will connect "+
				"to %s, which is derived from this node's cluster address; listen on that address or on :%s",
				l.key, l.address, net.JoinHostPort(advertised, port), port))
		}
	}
	return all
}

// plaintextWarnings returns a warning if the requests to a URL leave the machine without TLS.
func plaintextWarnings(key, rawURL, risk string) []string {
	if plaintext.ExposureOf(rawURL) == plaintext.None {
		return nil
	}
	scheme, _, _ := strings.Cut(rawURL, ":")
	return []string{fmt.Sprintf("%s %s does not use TLS: %s; use %ss://", key, redactValue(key, rawURL), risk, scheme)}
}

// KeySetWarnings returns the warnings about the URL of a key set, which may be a tenant's.
func KeySetWarnings(rawURL string) []string {
	return plaintextWarnings("auth.jwks_url", rawURL,
		"anyone who can alter the traffic in that network can forge tokens")
}

// warnings returns warnings about the token verification settings.
func (a Auth) warnings() []string {
	all := KeySetWarnings(a.JWKSURL)
	if a.JWKSURL != "" && len(a.Audience) == 0 && len(a.Issuer) == 0 {
		all = append(all, "auth.audience and auth.issuer are both empty: a token that the identity provider issued "+
			"for another application is accepted if its \"aud\" claim matches a tenant name")
	}
	for _, secret := range []struct {
		key   string
		value Secret
	}{
		{"auth.hmac_secret", a.HMACSecret},
		{"auth.hmac_previous", a.HMACPrevious},
		{"auth.resume_secret", a.ResumeSecret},
	} {
		if strings.ContainsAny(secret.value.Reveal(), "\r\n") {
			all = append(all, secret.key+": contains a line break, which is treated as part of the secret; "+
				"note that openssl rand -base64 wraps its output at 64 characters")
		}
	}
	return all
}

// publicSecretWarnings warns about public keys that were given in place of a secret for tokens.
func (c Config) publicSecretWarnings() (all []string) {
	secrets := []module.TokenSecret{
		{Key: "auth.hmac_secret", PublicKey: "auth.public_keys", Value: c.Auth.HMACSecret},
		{Key: "auth.hmac_previous", PublicKey: "auth.public_keys", Value: c.Auth.HMACPrevious},
	}
	for _, s := range c.ProtocolSummaries() {
		secrets = append(secrets, s.TokenSecrets...)
	}
	for _, secret := range secrets {
		text := secret.Value.Reveal()
		if strings.Contains(text, "PUBLIC KEY---") || strings.Contains(text, "CERTIFICATE---") {
			all = append(all, secret.Key+": contains a public key, so anyone who has that key can forge tokens; set "+
				secret.PublicKey+" instead")
		}
	}
	return all
}

// conflictWarnings returns warnings about settings that conflict with each other.
func (c Config) conflictWarnings() []string {
	var all []string
	add := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	if c.Auth.JWKSURL != "" && c.Auth.MaxTokenBytes >= c.Edge.MaxMessageBytes {
		add("auth.max_token_bytes %s: a token of this size exceeds edge.max_message_bytes (%s), "+
			"so the client would be disconnected", c.Auth.MaxTokenBytes, c.Edge.MaxMessageBytes)
	}
	for i, rule := range c.Rules() {
		if rule.Class == History && rule.HistoryAge < c.Auth.ResumeWindow {
			add("channels[%d].history_age %s: shorter than auth.resume_window (%s), "+
				"so missed publications can expire before a client resumes",
				i, textfile.Duration(rule.HistoryAge), textfile.Duration(c.Auth.ResumeWindow))
		}
		if c.Channels[i].StateAge == channelrule.Forever && rule.Storage == channelrule.InMemory {
			add(`channels[%d].state_age forever: with "storage: memory", the channels are lost when all NATS servers `+
				`that store them stop; use "storage: file" to keep them`, i)
		}
	}
	if c.isSecurePage() && strings.HasPrefix(c.Cluster.PublicURL, "ws://") {
		add("cluster.public_url %s: the https:// pages in edge.origins cannot open ws:// connections, "+
			"so their clients are disconnected when they are moved; use a wss:// URL, such as the load balancer's URL",
			c.Cluster.PublicURL)
	}
	if c.NATS.Cluster() != "" { // on a standalone server this is an error; see checker.checkStreams
		for _, r := range c.excessReservations() {
			add("%s %s: %s reserve %s in total, so some streams cannot be created if every node has to store a "+
				"replica of every stream", r.key, r.limit, strings.Join(r.of, ", "), r.sum)
		}
	}
	return all
}

// isSecurePage reports whether edge.origins includes an https origin.
func (c Config) isSecurePage() bool {
	return slices.ContainsFunc(c.Edge.Origins, func(page string) bool {
		rule, err := weborigin.ParseRule(page)
		return err == nil && rule.Secure()
	})
}

const (
	// commandBytes estimates how many bytes a reconnecting client sends per channel. The
	// client sends a subscribe command with a position and a presence request. The actual
	// size is 120 to 300 bytes, depending on the length of the names.
	commandBytes = 200
	// natsPayload is the maximum message size of the embedded NATS server, which uses the
	// NATS default.
	natsPayload = 1 * MiB
)

// limitWarnings returns warnings about limits that well-behaved clients could hit. It also
// warns about rules that restrict how backends publish.
func (c Config) limitWarnings() (all []string) {
	e := c.Edge
	back := (Size(e.MaxChannels*commandBytes)/KiB + 1) * KiB
	if e.RateBytes > 0 && 2*e.RateBytes < back {
		all = append(all, fmt.Sprintf("edge.rate_bytes %s: "+
			"a reconnecting client with edge.max_channels (%d) subscriptions sends about %s, "+
			"which exceeds the two-second burst allowance; the excess commands fail with error 429",
			e.RateBytes, e.MaxChannels, back))
	}
	if e.RateBytes > 0 && 2*e.RateBytes < e.MaxMessageBytes {
		all = append(all, fmt.Sprintf("edge.rate_bytes %s: "+
			"a message as large as edge.max_message_bytes (%s) exceeds the two-second burst allowance and is "+
			"accepted only if the client has been idle",
			e.RateBytes, e.MaxMessageBytes))
	}
	if c.NATS.URL == "" && e.MaxMessageBytes > natsPayload {
		all = append(all, fmt.Sprintf("edge.max_message_bytes %s: the embedded NATS server accepts messages up to "+
			"%s, so larger publications fail with error 413", e.MaxMessageBytes, natsPayload))
	}
	return slices.Concat(all, c.subjectWarning(), c.patternWarnings())
}

// subjectWarning warns about rules that force backends to choose between the "pub" and
// "fire" subjects. The warning applies only to external NATS. With the embedded server, the
// node detects publications on the wrong subject.
func (c Config) subjectWarning() []string {
	if c.NATS.URL == "" {
		return nil
	}
	var mixed []string
	classes := c.Classes()
	for i, class := range classes {
		if classes.Mixed(i) {
			mixed = append(mixed, class.Pattern)
		}
	}
	if len(mixed) == 0 {
		return nil
	}
	return []string{
		fmt.Sprintf("channels %s: NATS subjects cannot separate these channels from the channels of a rule with a "+
			"different class. Backends must publish to %s.pub for channels with history and to %s.fire for all other "+
			"channels, because an external NATS cluster does not deliver publications sent to the wrong subject",
			strings.Join(mixed, ", "), c.NATS.Prefix, c.NATS.Prefix),
	}
}
