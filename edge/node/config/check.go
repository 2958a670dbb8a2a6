package config

import (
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

	"hawser/edge/auth"
	"hawser/proto/names"
	weborigin "hawser/proto/origin"
	"hawser/proto/support/spell"
	"hawser/proto/textfile"
)

// maxReleaseBytes is as long as a release's name may be: heartbeats carry it.
const maxReleaseBytes = 64

func (k *checker) node(n Node) {
	if len(n.ID) > maxNodeIDBytes || n.ID != "" && !names.IsToken(n.ID) {
		k.fail("node.id", n.ID, "at most %d letters, digits, _ and -", maxNodeIDBytes)
	}
	if len(n.Release) > maxReleaseBytes || strings.ContainsFunc(n.Release, func(r rune) bool { return r <= ' ' || r > '~' }) {
		k.fail("node.release", n.Release, "at most %d characters of ASCII without spaces", maxReleaseBytes)
	}
	if n.DataDir == "" {
		k.fail("node.data_dir", "", "a directory")
	}
}

func (k *checker) edge(e Edge) {
	for _, page := range e.Origins {
		if _, err := weborigin.ParseRule(page); err != nil {
			k.fail("edge.origins", page, "%v", err)
		}
	}
	if e.PongTimeout >= e.PingInterval {
		k.fail("edge.pong_timeout", e.PongTimeout, "below edge.ping_interval %s, or pings overtake their pongs", textfile.Duration(e.PingInterval))
	}
	k.networks("edge.proxy_protocol_from", e.ProxyProtocolFrom)
	k.networks("edge.forwarded_from", e.ForwardedFrom)
	if e.BalancerTimeout > 0 && e.BalancerTimeout <= e.PingInterval+e.PongTimeout {
		k.fail("edge.balancer_timeout", e.BalancerTimeout, "above edge.ping_interval %s + edge.pong_timeout %s, or the balancer cuts what the node would still ping",
			textfile.Duration(e.PingInterval), textfile.Duration(e.PongTimeout))
	}
	if e.MaxFrameBytes > e.MaxMessageBytes {
		k.fail("edge.max_frame_bytes", e.MaxFrameBytes, "at most edge.max_message_bytes %s, as a frame is part of a message", e.MaxMessageBytes)
	}
	if e.OutboxBytes < e.MaxMessageBytes {
		k.fail("edge.outbox_bytes", e.OutboxBytes, "at least edge.max_message_bytes %s, or one message closes its readers", e.MaxMessageBytes)
	}
	if e.OutboxTotalBytes < e.OutboxBytes {
		k.fail("edge.outbox_total_bytes", e.OutboxTotalBytes, "at least edge.outbox_bytes %s, or one client fills the node", e.OutboxBytes)
	}
	if e.HotTotalBytes < e.HotBytes {
		k.fail("edge.hot_total_bytes", e.HotTotalBytes, "at least edge.hot_bytes %s, or one channel does not fit", e.HotBytes)
	}
	if e.Engine == "poll" && e.TLSCertFile != "" {
		k.fail("edge.engine", e.Engine, "auto or goroutine with edge.tls_cert_file: TLS in this process needs a goroutine per connection")
	}
	if e.Engine == "poll" && runtime.GOOS != "linux" {
		k.fail("edge.engine", e.Engine, "auto or goroutine on %s: the poll engine is for Linux", runtime.GOOS)
	}
	k.together("edge.tls_cert_file", e.TLSCertFile, "edge.tls_key_file", e.TLSKeyFile)
	if e.HTTP2 == "on" && e.TLSCertFile == "" {
		k.fail("edge.http2", e.HTTP2, "off without edge.tls_cert_file: browsers speak HTTP/2 over TLS only, and so to the balancer that ends it")
	}
	if e.HTTP3 == "on" && e.TLSCertFile == "" {
		k.fail("edge.http3", e.HTTP3, "off without edge.tls_cert_file: QUIC has TLS in it, and no balancer passes it on")
	}
	if e.TLSTickets == ClusterTickets && e.TLSCertFile == "" {
		k.fail("edge.tls_tickets", string(e.TLSTickets), "node without edge.tls_cert_file: the balancer that ends TLS has session tickets of its own")
	}
}

func (k *checker) networks(key string, all []string) {
	for _, network := range all {
		if _, err := ParseNetwork(network); err != nil {
			k.fail(key, network, "an address such as 10.0.0.5, or a network such as 10.0.0.0/8 or 2001:db8::/32")
		}
	}
}

// ParseNetwork reads a network, or an address as the network of it alone.
func ParseNetwork(s string) (netip.Prefix, error) {
	if addr, err := netip.ParseAddr(s); err == nil {
		return addr.Prefix(addr.BitLen())
	}
	return netip.ParsePrefix(s)
}

// minSecretBytes is the least that HS256 needs: a key as long as its hash,
// RFC 7518 §3.2.
const minSecretBytes = 32

const maxPublicKeys = 16 // as auth.Config has it

func (k *checker) auth(a Auth) {
	k.secret("auth.hmac_secret", a.HMACSecret)
	k.secret("auth.hmac_previous", a.HMACPrevious)
	k.secret("auth.resume_secret", a.ResumeSecret)
	if a.HMACPrevious != "" && a.HMACSecret == "" {
		k.fail("auth.hmac_previous", a.HMACPrevious, "auth.hmac_secret beside it, or none")
	}
	if len(a.PublicKeys) > maxPublicKeys {
		k.fail("auth.public_keys", a.PublicKeys, "at most %d files", maxPublicKeys)
	}
	if a.JWKSURL != "" && !isKeySetURL(a.JWKSURL) {
		k.fail("auth.jwks_url", a.JWKSURL, "an https:// URL, or http:// on loopback, where nobody can change the keys on their way")
	}
	k.tenant(a)
	for _, alg := range a.Algorithms {
		if known := auth.Algorithms(); !slices.Contains(known, alg) {
			k.fail("auth.algorithms", alg, "%s%s", orWords(known), spell.DidYouMean(alg, known))
		}
	}
	if a.HMACSecret == "" && len(a.PublicKeys) == 0 && a.JWKSURL == "" && !a.AllowAnonymous && !k.byApp {
		k.fail("auth.hmac_secret", a.HMACSecret, "a secret, or auth.public_keys, auth.jwks_url, auth.allow_anonymous or hooks.connect instead: without any, no client could connect")
	}
}

// tenant checks how a token's tenant is known.
func (k *checker) tenant(a Auth) {
	if a.Tenant != "" {
		if err := names.CheckTenant(a.Tenant); err != nil {
			k.fail("auth.tenant", a.Tenant, "one name of letters, digits, _ and -")
		}
		if a.TenantClaim != "" {
			k.fail("auth.tenant_claim", a.TenantClaim, "nothing beside auth.tenant, which is the tenant of all tokens")
		}
	}
	if a.JWKSURL != "" && len(a.Audience) == 0 && (a.Tenant != "" || a.TenantClaim != "") {
		k.fail("auth.audience", a.Audience, "the name of your API or the id of your application at the identity provider: else what it signs for any other application lets its users in here")
	}
}

func isKeySetURL(s string) bool {
	u, err := url.Parse(s)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "https" || u.Scheme == "http" && isLoopback(u.Hostname())
}

func (k *checker) secret(path string, s Secret) {
	if s != "" && len(s) < minSecretBytes {
		k.fail(path, s, "at least %d bytes, it has %d: hawser token keygen makes one", minSecretBytes, len(s))
	}
}

func (k *checker) channels(rules []ChannelRule) {
	for i, rule := range rules {
		path := func(name string) string { return fmt.Sprintf("channels[%d].%s", i, name) }
		if err := names.CheckPattern(rule.Pattern); err != nil {
			k.fail(path("pattern"), rule.Pattern, `tokens of letters, digits, _ and - with dots between, "*" for one, a last ">" for the rest`)
		}
		k.tags(reflect.ValueOf(rule.resolve().keeping()), path(""))
		k.history(rule, path)
		if j := slices.IndexFunc(rules[:i], func(r ChannelRule) bool { return r.Pattern == rule.Pattern || r.Pattern == ">" }); j >= 0 {
			k.fail(path("pattern"), rule.Pattern, "it before rule %d (%s), which matches the same channels first", j+1, rules[j].Pattern)
		}
	}
}

// paths checks what may follow the tenant.
func (k *checker) paths(c Config) {
	for i, rule := range c.Paths {
		path := func(name string) string { return fmt.Sprintf("paths[%d].%s", i, name) }
		if err := names.CheckPathPattern(rule.Path); err != nil {
			k.fail(path("path"), rule.Path, `parts with slashes between, "*" for one, a last ">" for the rest, such as kiosk/*`)
		}
		for _, pattern := range rule.Channels {
			if err := names.CheckPattern(pattern); err != nil {
				k.fail(path("channels"), pattern, `tokens of letters, digits, _ and - with dots between, "*" for one, a last ">" for the rest`)
			}
		}
		if j := slices.IndexFunc(c.Paths[:i], func(before PathRule) bool { return names.CoversPath(before.Path, rule.Path) }); j >= 0 {
			k.fail(path("path"), rule.Path, "it before path %d (%s), which matches the same paths first", j+1, c.Paths[j].Path)
		}
		k.tags(reflect.ValueOf(rule), path(""))
	}
}

// history checks what only a rule of class history may say. That a client
// can lose nothing there is the point of the class.
func (k *checker) history(rule ChannelRule, path func(string) string) {
	if rule.Class == History {
		if rule.Slow != "" && rule.Slow != Disconnect {
			k.fail(path("slow"), rule.Slow, "disconnect: a channel with history has no gaps, and a client that comes back gets what it missed")
		}
		return
	}
	if rule.amounts() != (ChannelRule{}) {
		k.fail(path("class"), rule.Class, "history, as the rule says how much history to keep")
	}
}

// classNumber is how package fabric names a class in its errors.
var classNumber = regexp.MustCompile(`Classes\[(\d+)\]`)

// streams checks that the rules of class history can have a stream each.
func (k *checker) streams(c Config) {
	if len(k.problems) > 0 {
		return // a rule that is wrong by itself was named already
	}
	k.sharedStreams(c)
	classes, ruleOf := c.classesOfRules()
	if err := classes.Validate(); err != nil && len(k.problems) == 0 {
		why := classNumber.ReplaceAllStringFunc(strings.TrimPrefix(err.Error(), "fabric: "), func(class string) string {
			i, _ := strconv.Atoi(classNumber.FindStringSubmatch(class)[1])
			return fmt.Sprintf("channels[%d]", ruleOf[i])
		})
		k.fail("channels", fmt.Sprintf("(%d rules)", len(c.Channels)), "a valid stream for each history rule: %s", why)
	}
	if c.NATS.ClusterName != "" {
		return // streams are spread over its nodes: see contradictions
	}
	for _, r := range c.reservations() {
		k.fail(r.key, r.limit, "at least %s, which %s reserve together: NATS makes no stream beyond it", r.sum, strings.Join(r.of, ", "))
	}
}

// maxPrefixBytes keeps subjects short: it is in front of each.
const maxPrefixBytes = 32

func (k *checker) nats(n NATS) {
	if len(n.Prefix) > maxPrefixBytes || !names.IsToken(n.Prefix) {
		k.fail("nats.prefix", n.Prefix, "1 to %d letters, digits, _ and -", maxPrefixBytes)
	}
	for _, server := range splitList(n.URL) {
		if !isNATSURL(server) {
			k.fail("nats.url", server, "nats://, tls://, ws:// or wss:// with a host, several with commas between")
		}
	}
	if n.Password != "" && n.User == "" {
		k.fail("nats.password", n.Password, "nats.user beside it")
	}
	k.together("nats.tls_cert_file", n.TLSCertFile, "nats.tls_key_file", n.TLSKeyFile)
	if d := n.JetStreamDomain; d != "" && (!names.IsToken(d) || n.URL == "") {
		k.fail("nats.jetstream_domain", d, "letters, digits, _ and -, and nats.url beside it: the server inside has no domain")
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

// natsLogin allows one way to log in.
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
		k.fail(ways[1], "", "nothing beside %s: one way to log in", ways[0])
	}
}

// natsEmbedded checks what a server inside the process cannot use, and that
// the network cannot reach it without a password.
func (k *checker) natsEmbedded(n NATS) {
	for _, field := range []struct{ key, value string }{
		{"nats.credentials_file", n.CredentialsFile},
		{"nats.tls_ca_file", n.TLSCAFile},
		{"nats.tls_cert_file", n.TLSCertFile},
	} {
		if field.value != "" {
			k.fail(field.key, field.value, "nats.url beside it: the embedded server does not use it")
		}
	}
	if n.User != "" && n.Password == "" {
		k.fail("nats.password", n.Password, "a value, as nats.user has one")
	}
	for _, l := range []listenAddress{{"nats.listen", n.Listen}, {"nats.cluster_listen", n.ClusterListen}} {
		if l.address != "" && !IsLocal(l.address) && n.User == "" && n.Token == "" {
			k.fail(l.key, l.address, "a loopback address, or nats.user and nats.password, or nats.token: a program that reaches it can speak to every tenant")
		}
	}
}

// natsCluster checks the keys of the embedded server's cluster.
func (k *checker) natsCluster(n NATS) {
	for _, field := range []struct{ key, value string }{
		{"nats.cluster_name", n.ClusterName},
		{"nats.cluster_listen", n.ClusterListen},
		{"nats.routes", strings.Join(n.Routes, ",")},
	} {
		if n.URL != "" && field.value != "" {
			k.fail(field.key, field.value, "nothing: it is for the embedded server, and nats.url names another")
		}
	}
	if len(n.Routes) > 0 && n.ClusterListen == "" {
		k.fail("nats.routes", n.Routes, "nats.cluster_listen beside it")
	}
	if n.URL == "" && n.JetStream && n.ClusterListen != "" && len(n.Routes) == 0 {
		// nats-server refuses it, without the name of our key.
		k.fail("nats.routes", "", "the cluster_listen of at least one other node, which need not run yet: clustered streams have copies there")
	}
	k.together("nats.cluster_name", n.ClusterName, "nats.cluster_listen", n.ClusterListen)
	for _, route := range n.Routes {
		if u, err := url.Parse(route); err != nil || u.Port() == "" {
			k.fail("nats.routes", route, "nats://host:port")
		}
	}
}

// together complains of one of two values that only work as a pair.
func (k *checker) together(aKey, a, bKey, b string) {
	switch {
	case a != "" && b == "":
		k.fail(bKey, "", "a value, as %s has one", aKey)
	case a == "" && b != "":
		k.fail(aKey, "", "a value, as %s has one", bKey)
	}
}

// timeoutOrder wants the timeouts of application, gateway and balancer in this
// order, so that the one nearest to a fault reports it.
func (k *checker) timeoutOrder(c Config) {
	if silence := c.Edge.PingInterval + c.Edge.PongTimeout; c.NATS.RPCTimeout >= silence {
		k.fail("nats.rpc_timeout", c.NATS.RPCTimeout, "below edge.ping_interval + edge.pong_timeout %s: the application answers before the gateway gives up", textfile.Duration(silence))
	}
}

// listeners checks the addresses, and that no two are the same.
func (k *checker) listeners(c Config) {
	seen := map[string]string{}
	for _, l := range c.listenAddresses() {
		host, port, err := net.SplitHostPort(l.address)
		number, notNumber := strconv.ParseUint(port, 10, 16)
		if err != nil || notNumber != nil || strings.ContainsAny(host, " /") {
			k.fail(l.key, l.address, "host:port, such as 127.0.0.1:8080, or :8080 for all interfaces")
			continue
		}
		if other, taken := seen[l.address]; taken && number != 0 {
			k.fail(l.key, l.address, "an address of its own: %s has it", other)
		}
		seen[l.address] = l.key
	}
}

// CheckDev reports why c cannot run as `hawser dev`, which lets in every
// client that reaches it: each address must be of this machine only.
func CheckDev(c Config) error {
	var all []error
	for _, l := range c.listenAddresses() {
		if !IsLocal(l.address) {
			all = append(all, &KeyError{l.key, l.address,
				"a loopback address, as hawser dev asks nobody for a token: use hawser serve for other machines"})
		}
	}
	return errors.Join(all...)
}
