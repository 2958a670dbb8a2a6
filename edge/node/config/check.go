package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"hawser/cluster/fabric/history"
	"hawser/edge/auth"
	"hawser/edge/protocols/module"
	"hawser/proto/names"
	weborigin "hawser/proto/origin"
	"hawser/proto/support/memlimit"
	"hawser/proto/support/spell"
	"hawser/proto/textfile"
)

// channelPatternSyntax is the validation error for a malformed channel pattern.
const channelPatternSyntax = `must be a channel name or a pattern; "*" matches one dot-separated segment, ` +
	`a final ">" matches all remaining segments, ` +
	`and a prefix such as "chat:*" matches all names that start with it`

// maxReleaseBytes limits the length of node.release, which is sent in every heartbeat.
const maxReleaseBytes = 64

func (k *checker) checkNode(n Node) {
	isMalformedID := n.ID != "" && !names.IsToken(n.ID)
	if len(n.ID) > maxNodeIDBytes || isMalformedID {
		k.fail("node.id", n.ID, "must consist of at most %d letters, digits, underscores and hyphens", maxNodeIDBytes)
	}
	isForbidden := func(r rune) bool { return r <= ' ' || r > '~' }
	if len(n.Release) > maxReleaseBytes || strings.ContainsFunc(n.Release, isForbidden) {
		k.fail("node.release", n.Release, "must be at most %d ASCII characters without spaces", maxReleaseBytes)
	}
	if n.DataDir == "" {
		k.fail("node.data_dir", "", "must not be empty")
	}
}

func (k *checker) checkEdge(e Edge, servesTLS bool) {
	for _, page := range e.Origins {
		if _, err := weborigin.ParseRule(page); err != nil {
			k.fail("edge.origins", page, "must be %v", err)
		}
	}
	if e.StreamSecret != "" && e.StreamSecret != "required" {
		k.fail("edge.stream_secret", e.StreamSecret, "must be required, because a command for an event stream "+
			"always needs the stream's secret; remove this key")
	}
	if e.PongTimeout >= e.PingInterval {
		k.fail("edge.pong_timeout", e.PongTimeout,
			"must be less than edge.ping_interval (%s), so that each pong is due before the next ping",
			textfile.Duration(e.PingInterval))
	}
	k.checkNetworks("edge.proxy_protocol_from", e.ProxyProtocolFrom)
	k.checkNetworks("edge.forwarded_from", e.ForwardedFrom)
	if e.BalancerTimeout > 0 && e.BalancerTimeout <= e.PingInterval+e.PongTimeout {
		k.fail("edge.balancer_timeout", e.BalancerTimeout,
			"must be greater than edge.ping_interval (%s) plus edge.pong_timeout (%s); "+
				"otherwise the load balancer closes idle connections before the node can ping them",
			textfile.Duration(e.PingInterval), textfile.Duration(e.PongTimeout))
	}
	if e.MaxFrameBytes > e.MaxMessageBytes {
		k.fail("edge.max_frame_bytes", e.MaxFrameBytes,
			"must not exceed edge.max_message_bytes (%s), because a frame is part of a message", e.MaxMessageBytes)
	}
	if e.OutboxBytes < e.MaxMessageBytes {
		k.fail("edge.outbox_bytes", e.OutboxBytes, "must be at least edge.max_message_bytes (%s); "+
			"otherwise a single large message could cause its subscribers to be disconnected", e.MaxMessageBytes)
	}
	// A total that is not set counts with its usual size, so that a configuration is valid on all machines or on none.
	outboxTotal := cmp.Or(e.OutboxTotalBytes, Size(memlimit.Outboxes.BytesFor(memlimit.UsualBytes)))
	hotTotal := cmp.Or(e.HotTotalBytes, Size(memlimit.HotBuffers.BytesFor(memlimit.UsualBytes)))
	if outboxTotal < e.OutboxBytes {
		k.fail("edge.outbox_total_bytes", outboxTotal, "must be at least edge.outbox_bytes (%s); "+
			"otherwise a single client could use all of the node's send queue space", e.OutboxBytes)
	}
	if hotTotal < e.HotBytes {
		k.fail("edge.hot_total_bytes", hotTotal,
			"must be at least edge.hot_bytes (%s), so that there is room for the history cache of at least one channel",
			e.HotBytes)
	}
	if e.Engine == "poll" && runtime.GOOS != "linux" {
		k.fail("edge.engine", e.Engine,
			"must be \"auto\" or \"goroutine\" on %s, because the poll engine requires Linux", runtime.GOOS)
	}
	k.checkSetTogether("edge.tls_cert_file", e.TLSCertFile, "edge.tls_key_file", e.TLSKeyFile)
	if e.HTTP2 == "on" && !servesTLS {
		k.fail("edge.http2", e.HTTP2, "requires edge.tls_cert_file or acme.domains, because browsers use HTTP/2 only "+
			"over TLS; if a load balancer terminates TLS, enable HTTP/2 on the load balancer instead")
	}
	if e.HTTP3 == "on" && !servesTLS {
		k.fail("edge.http3", e.HTTP3, "requires edge.tls_cert_file or acme.domains, because TLS is built into QUIC")
	}
	if e.TLSTickets == ClusterTickets && !servesTLS {
		k.fail("edge.tls_tickets", string(e.TLSTickets),
			"requires edge.tls_cert_file or acme.domains; "+
				"a load balancer that terminates TLS manages its own session tickets")
	}
}

func (k *checker) checkNetworks(key string, all []string) {
	for _, network := range all {
		if _, err := ParseNetwork(network); err != nil {
			k.fail(key, network,
				"must be an IP address such as 10.0.0.5, or a network such as 10.0.0.0/8 or 2001:db8::/32")
		}
	}
}

// ParseNetwork parses a CIDR network. A plain IP address is treated as a network with only
// that address.
func ParseNetwork(s string) (netip.Prefix, error) {
	if addr, err := netip.ParseAddr(s); err == nil {
		return addr.Prefix(addr.BitLen())
	}
	return netip.ParsePrefix(s)
}

// minSecretBytes is the minimum key length for HS256, which is the size of the hash (RFC
// 7518 §3.2).
const minSecretBytes = 32

const maxPublicKeys = 16 // same limit as in auth.Config

func (k *checker) checkAuth(a Auth) {
	k.checkSecret("auth.hmac_secret", a.HMACSecret)
	k.checkSecret("auth.hmac_previous", a.HMACPrevious)
	k.checkSecret("auth.resume_secret", a.ResumeSecret)
	if a.HMACPrevious != "" && a.HMACSecret == "" {
		k.fail("auth.hmac_previous", a.HMACPrevious, "requires auth.hmac_secret")
	}
	if len(a.PublicKeys) > maxPublicKeys {
		k.fail("auth.public_keys", a.PublicKeys, "must list at most %d files", maxPublicKeys)
	}
	if err := auth.CheckKeySetURL(a.JWKSURL); err != nil && a.JWKSURL != "" {
		k.fail("auth.jwks_url", a.JWKSURL, "%v", err)
	}
	k.checkTenant(a)
	for _, alg := range a.Algorithms {
		if known := auth.Algorithms(); !slices.Contains(known, alg) {
			k.fail("auth.algorithms", alg, "must be %s%s", orWords(known), spell.DidYouMean(alg, known))
		}
	}
}

// hasLogin reports whether any client could connect.
func (c Config) hasLogin() bool {
	admitsClients := func(s module.Summary) bool { return s.AdmitsClients }
	return c.Auth.hasKey() || c.Auth.AllowAnonymous || c.hasIdentifyingHook() || c.anyProtocol(admitsClients)
}

// checkLogin requires a way for clients to log in. If a protocol with its own token format is enabled,
// the error names the secret of that protocol, because the auth section would reject its tokens.
func (k *checker) checkLogin(c Config) {
	if c.hasLogin() {
		return
	}
	for _, s := range c.ProtocolSummaries() {
		if isEnabled := s.APITenant != ""; isEnabled && len(s.TokenSecrets) > 0 {
			secret := s.TokenSecrets[0]
			k.fail(secret.Key, secret.Value,
				"required unless %s, a connect proxy, anonymous access or a key in the auth section is set; "+
					"otherwise no client could connect", secret.PublicKey)
			return
		}
	}
	k.fail("auth.hmac_secret", c.Auth.HMACSecret,
		"required unless auth.public_keys, auth.jwks_url, auth.allow_anonymous or hooks.connect is set; "+
			"otherwise no client could connect")
}

// checkTenant validates the keys that determine a token's tenant.
func (k *checker) checkTenant(a Auth) {
	if a.Tenant != "" {
		if err := names.CheckTenant(a.Tenant); err != nil {
			k.fail("auth.tenant", a.Tenant, "must be a single name of letters, digits, underscores and hyphens")
		}
		if a.TenantClaim != "" {
			k.fail("auth.tenant_claim", a.TenantClaim,
				"cannot be combined with auth.tenant, which sets the tenant of all tokens")
		}
	}
	assignsTenant := a.Tenant != "" || a.TenantClaim != ""
	if a.JWKSURL != "" && len(a.Audience) == 0 && assignsTenant {
		k.fail("auth.audience", a.Audience,
			"must be set to the name of your API or your application's ID at the identity provider; "+
				"otherwise tokens issued for other applications would be accepted")
	}
}

func (k *checker) checkSecret(path string, s Secret) {
	if s != "" && len(s) < minSecretBytes {
		k.fail(path, s, "must be at least %d bytes long, but is only %d; generate a secret with hawser token keygen",
			minSecretBytes, len(s))
	}
}

func (k *checker) checkChannels(rules []ChannelRule) {
	for i, rule := range rules {
		path := func(name string) string { return fmt.Sprintf("channels[%d].%s", i, name) }
		k.checkPattern(rules, i)
		k.checkTags(reflect.ValueOf(rule.WithAllDefaults()), path(""))
		k.checkHistory(rule, path)
		k.checkState(rule, path)
		j := slices.IndexFunc(rules[:i], func(r ChannelRule) bool {
			return r.Pattern == rule.Pattern || r.Pattern == ">"
		})
		if j >= 0 {
			k.fail(path("pattern"), rule.Pattern,
				"must come before channels[%d] (%s), which already matches the same channels", j, rules[j].Pattern)
		}
	}
}

// checkPaths validates the path rules.
func (k *checker) checkPaths(c Config) {
	for i, rule := range c.Paths {
		path := func(name string) string { return fmt.Sprintf("paths[%d].%s", i, name) }
		if err := names.CheckPathPattern(rule.Path); err != nil {
			k.fail(path("path"), rule.Path,
				`must consist of slash-separated segments, such as kiosk/*; `+
					`"*" matches one segment, and a final ">" matches all remaining segments`)
		}
		for _, pattern := range rule.Channels {
			if err := names.CheckPattern(pattern); err != nil {
				k.fail(path("channels"), pattern, channelPatternSyntax)
			}
		}
		k.checkRawPath(rule, path)
		j := slices.IndexFunc(c.Paths[:i], func(before PathRule) bool {
			return names.CoversPath(before.Path, rule.Path)
		})
		if j >= 0 {
			k.fail(path("path"), rule.Path, "must come before paths[%d] (%s), which already matches the same paths",
				j, c.Paths[j].Path)
		}
		k.checkTags(reflect.ValueOf(rule), path(""))
	}
}

// checkHistory validates the keys that depend on a rule's class. The retention keys require the
// history class. That class guarantees delivery without gaps, so it cannot be combined with
// a slow-client policy that drops publications.
func (k *checker) checkHistory(rule ChannelRule, path func(string) string) {
	if rule.Class == History {
		if rule.Slow != "" && rule.Slow != Disconnect {
			k.fail(path("slow"), rule.Slow,
				"must be \"disconnect\" if the class is \"history\", because history channels must not drop "+
					"publications; a disconnected client recovers missed publications when it reconnects")
		}
		return
	}
	if rule.Class != State && rule.Retention() != (ChannelRule{}) {
		k.fail(path("class"), rule.Class, "must be \"history\", because the rule has retention settings")
	}
}

// classNumber matches a reference to a class in the errors of history.Classes.Validate.
var classNumber = regexp.MustCompile(`Classes\[(\d+)\]`)

// checkStreams checks that a JetStream stream can be created for each history rule.
func (k *checker) checkStreams(c Config) {
	if len(k.problems) > 0 {
		return // avoid follow-up errors for a rule that was already reported
	}
	classes, ruleOf := c.classesOfRules()
	if len(classes) > history.MaxClasses {
		k.fail("channels", fmt.Sprintf("(%d rules)", len(c.Channels)),
			"a cluster can have at most %d channel rules, but this configuration has %d, "+
				"including those that Pusher and Centrifugo imply; "+
				"combine rules with wildcard patterns", history.MaxClasses, len(classes))
		return
	}
	if err := classes.Validate(); err != nil {
		why := classNumber.ReplaceAllStringFunc(strings.TrimPrefix(err.Error(), "fabric: "), func(class string) string {
			i, _ := strconv.Atoi(classNumber.FindStringSubmatch(class)[1])
			return fmt.Sprintf("channels[%d]", ruleOf[i])
		})
		k.fail("channels", fmt.Sprintf("(%d rules)", len(c.Channels)),
			"cannot create a stream for each history rule: %s", why)
	}
	if c.NATS.Cluster() != "" {
		return // streams are spread over several servers, so conflictWarnings only warns
	}
	for _, r := range c.excessReservations() {
		k.fail(r.key, r.limit, "must be at least %s, which is the total space reserved by %s; "+
			"NATS cannot create streams beyond this limit", r.sum, strings.Join(r.of, ", "))
	}
}

// maxPrefixBytes limits the length of nats.prefix, which is the first token of every
// subject.
const maxPrefixBytes = 32

func (k *checker) checkNATS(n NATS) {
	if len(n.Prefix) > maxPrefixBytes || !names.IsToken(n.Prefix) {
		k.fail("nats.prefix", n.Prefix, "must consist of 1 to %d letters, digits, underscores and hyphens",
			maxPrefixBytes)
	}
	for _, server := range splitList(n.URL) {
		if !isNATSURL(server) {
			k.fail("nats.url", server,
				"must be a comma-separated list of nats://, tls://, ws:// or wss:// URLs with a host")
		}
	}
	if n.Password != "" && n.User == "" {
		k.fail("nats.password", n.Password, "requires nats.user")
	}
	k.checkSetTogether("nats.tls_cert_file", n.TLSCertFile, "nats.tls_key_file", n.TLSKeyFile)
	isDomainUsable := names.IsToken(n.JetStreamDomain) && n.URL != ""
	if d := n.JetStreamDomain; d != "" && !isDomainUsable {
		k.fail("nats.jetstream_domain", d,
			"must consist of letters, digits, underscores and hyphens, and requires nats.url because the embedded "+
				"server has no domain")
	}
	k.natsLogin(n)
	k.natsCluster(n)
	if n.URL == "" {
		k.natsEmbedded(n)
	}
}

func isNATSURL(s string) bool {
	u, err := url.Parse(s)
	return err == nil && u.Hostname() != "" && slices.Contains([]string{"nats", "tls", "ws", "wss"}, u.Scheme)
}

// natsLogin checks that at most one authentication method is configured.
func (k *checker) natsLogin(n NATS) {
	var ways []string
	for _, way := range []struct{ key, value string }{
		{"nats.credentials_file", n.CredentialsFile},
		{"nats.user", n.User},
		{"nats.token", n.Token.String()},
	} {
		if way.value != "" {
			ways = append(ways, way.key)
		}
	}
	if len(ways) > 1 {
		k.fail(ways[1], "", "cannot be combined with %s; choose one authentication method", ways[0])
	}
}

// natsEmbedded rejects keys that the embedded server does not support. It also requires
// credentials if the server is reachable from the network.
func (k *checker) natsEmbedded(n NATS) {
	for _, field := range []struct{ key, value string }{
		{"nats.credentials_file", n.CredentialsFile},
		{"nats.tls_ca_file", n.TLSCAFile},
	} {
		if field.value != "" {
			k.fail(field.key, field.value, "requires nats.url, because the embedded server does not use this key")
		}
	}
	if n.User != "" && n.Password == "" {
		k.fail("nats.password", n.Password, "required because nats.user is set")
	}
	for _, l := range []listenAddress{{"nats.listen", n.Listen}, {"nats.cluster_listen", n.ClusterListen}} {
		if l.key == "nats.cluster_listen" && n.TLS == NATSTLSRequired {
			continue // routes are authenticated by certificate
		}
		if l.address != "" && !IsLocal(l.address) && n.User == "" && n.Token == "" {
			k.fail(l.key, l.address, "must be a loopback address unless credentials are set (nats.user and "+
				"nats.password, or nats.token), because any program that can connect has access to every tenant")
		}
	}
}

// natsCluster validates the cluster keys of the embedded NATS server.
func (k *checker) natsCluster(n NATS) {
	for _, field := range []struct{ key, value string }{
		{"nats.cluster_name", n.ClusterName},
		{"nats.cluster_listen", n.ClusterListen},
		{"nats.routes", strings.Join(n.Routes, ",")},
	} {
		if n.URL != "" && field.value != "" {
			k.fail(field.key, field.value,
				"cannot be combined with nats.url, because this key applies only to the embedded server")
		}
	}
	if len(n.Routes) > 0 && n.ClusterListen == "" {
		k.fail("nats.routes", n.Routes, "requires nats.cluster_listen")
	}
	if n.ClusterName != "" && n.ClusterListen == "" {
		k.fail("nats.cluster_listen", "", "required because nats.cluster_name is set")
	}
	for _, route := range n.Routes {
		if u, err := url.Parse(route); err != nil || u.Port() == "" {
			k.fail("nats.routes", route, "must have the form nats://host:port")
		}
	}
}

// checkSetTogether validates two keys that require each other. It reports an error if only one of
// them is set.
func (k *checker) checkSetTogether(aKey, a, bKey, b string) {
	switch {
	case a != "" && b == "":
		k.fail(bKey, "", "required because %s is set", aKey)
	case a == "" && b != "":
		k.fail(aKey, "", "required because %s is set", bKey)
	}
}

// timeoutOrder requires the RPC timeout to be shorter than the keepalive timeout, so that
// the component closest to a failure reports it.
func (k *checker) timeoutOrder(c Config) {
	if silence := c.Edge.PingInterval + c.Edge.PongTimeout; c.NATS.RPCTimeout >= silence {
		k.fail("nats.rpc_timeout", c.NATS.RPCTimeout, "must be less than edge.ping_interval plus edge.pong_timeout "+
			"(%s), so that an RPC times out before the client's connection times out", textfile.Duration(silence))
	}
}

// checkListeners validates the listen addresses and rejects those that overlap.
func (k *checker) checkListeners(c Config) {
	seen := map[uint64][]listenAddress{} // by port
	for _, l := range c.listenAddresses() {
		host, port, err := net.SplitHostPort(l.address)
		number, notNumber := strconv.ParseUint(port, 10, 16)
		if err != nil || notNumber != nil || strings.ContainsAny(host, " /") {
			k.fail(l.key, l.address, "must be host:port, such as 127.0.0.1:8080, or :8080 for all interfaces")
			continue
		}
		for _, other := range seen[number] {
			if otherHost, _, _ := net.SplitHostPort(other.address); number != 0 && hostsOverlap(host, otherHost) {
				k.fail(l.key, l.address, "address is already used by %s (%s); give one of them another port",
					other.key, other.address)
			}
		}
		seen[number] = append(seen[number], l)
	}
}

// CheckDev returns an error if c is unsafe for `hawser dev`. That command accepts any
// client, so every listener must be on loopback.
func CheckDev(c Config) error {
	var all []error
	for _, l := range c.listenAddresses() {
		if !IsLocal(l.address) {
			all = append(all, &KeyError{
				l.key,
				l.address,
				"must be a loopback address, because hawser dev does not require tokens; " +
					"use hawser serve to accept connections from other machines",
			})
		}
	}
	return errors.Join(all...)
}
