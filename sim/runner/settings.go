package runner

import (
	"slices"
	"strings"

	"hawser/edge/node/config"
	"hawser/sim/scenario"
)

// keyUse states which tiers use the user's value of some keys.
type keyUse struct {
	keys    string // key paths, or sections followed by ".*"
	tiers   []scenario.Tier
	isLocal bool // the keys belong to a machine or hold credentials, so no user expects a run to have them
}

// keyUses classifies the keys. The first matching row applies. No tier uses a key that is not listed, so
// a run never reaches the user's hooks, webhooks, database, identity provider or other regions.
var keyUses = []keyUse{
	{isLocal: true, keys: `node.id node.data_dir node.release node.log_level node.log_format node.supervised
		edge.listen edge.balancer_listen edge.tls_cert_file edge.tls_key_file edge.demo edge.proxy_protocol_from
		edge.forwarded_from acme.* admin.* auth.hmac_secret auth.hmac_previous auth.resume_secret auth.allow_anonymous
		applications.listen applications.keys applications.keys_file applications.tls_cert_file
		applications.tls_key_file nats.url nats.listen nats.tls nats.plaintext_clients nats.credentials_file nats.user
		nats.password nats.token nats.tls_ca_file nats.tls_cert_file nats.tls_key_file nats.jetstream_domain
		nats.cluster_name nats.cluster_listen nats.routes nats.accept_fresh_store nats.max_memory nats.max_store
		cluster.name cluster.listen cluster.advertise cluster.public_url cluster.admin_url cluster.bootstrap_expect
		cluster.join cluster.join_token cluster.voter cluster.zone cluster.pool cluster.tls_dir cluster.tls_ca_file
		cluster.tls_cert_file cluster.tls_key_file`},
	{keys: "edge.http2 edge.http3 edge.tls_tickets"}, // these need TLS
	{
		tiers: []scenario.Tier{scenario.S0, scenario.S1}, // all clients of tier S3 have the same address
		keys:  "edge.max_connections_per_ip",
	},
	{
		tiers: []scenario.Tier{scenario.S3},
		keys: `edge.engine edge.shards edge.ebpf paths nats.data_connections nats.sync_interval applications.max_calls
			auth.audience auth.issuer auth.tenant auth.tenant_claim auth.permissions_claim auth.user_claim
			auth.max_token_bytes auth.leeway auth.public_claims auth.app_claims anomaly.* forecast.*`,
	},
	{
		tiers: []scenario.Tier{scenario.S0, scenario.S1, scenario.S3},
		keys: `edge.* channels node.drain_timeout node.drain_rate auth.resume_window nats.rpc_timeout
			nats.interest_linger cluster.placement cluster.move_within cluster.weight cluster.voters journal.mode`,
	},
	{
		tiers: []scenario.Tier{scenario.S1, scenario.S3},
		keys: `auth.max_sessions_per_user cluster.leader_timeout journal.* nats.max_requests nats.publish_queue
			nats.publish_queue_bytes nats.max_subscriptions nats.history_rate nats.history_queue`,
	},
}

func useOf(k config.Key) keyUse {
	for _, use := range keyUses {
		keys := strings.Fields(use.keys)
		if slices.Contains(keys, k.Path) || slices.Contains(keys, k.Section()+".*") {
			return use
		}
	}
	return keyUse{}
}

// Validate checks the settings of a user's configuration that a simulation can use.
func Validate(user config.Config) error {
	return usableSettings(user, scenario.S3, false).Validate()
}

// usableSettings returns the default configuration with those of the user's settings that a tier uses. Unless
// the scenario provides hooks, a rule that asks a hook requires a grant instead.
func usableSettings(user config.Config, tier scenario.Tier, hasHooks bool) config.Config {
	c := config.Default().WithKeysOf(user, func(k config.Key) bool { return slices.Contains(useOf(k).tiers, tier) })
	c.Auth.AllowAnonymous = true
	if slices.ContainsFunc(c.Paths, func(p config.PathRule) bool { return p.Raw != "" }) {
		c.Paths = nil // a raw path calls hooks
	}
	if c.HasDefaultRules() {
		return c
	}
	c.NATS.MaxMemory, c.NATS.MaxStore = 0, 0 // the simulated clients' copies of the rules reserve space too
	c.Channels = slices.Clone(c.Channels)
	for i := range c.Channels {
		r := &c.Channels[i]
		r.Shared, r.Home, r.HomeGeneration = false, "", 0
		if !hasHooks {
			*r = withoutHooks(*r)
		}
	}
	return c
}

func withoutHooks(r config.ChannelRule) config.ChannelRule {
	if r.Subscribe == config.ByApp {
		r.Subscribe = config.ByToken
	}
	if r.Publish == config.ByApp {
		r.Publish = config.ByToken
	}
	if r.PublishTo == config.ToHook {
		r.PublishTo = ""
	}
	return r
}

// droppedKeys returns the keys that the user has set and the run does not use, apart from the local ones.
func droppedKeys(user, used config.Config) (paths []string) {
	own, kept, defaults := config.Keys(user), config.Keys(used), config.Keys(config.Default())
	for i, k := range own {
		isSecretFile := i > 0 && k.Path == own[i-1].Path+"_file" && own[i-1].Type == "secret"
		isDropped := k.Default != defaults[i].Default && kept[i].Default == defaults[i].Default
		if isDropped && !isSecretFile && !useOf(k).isLocal {
			paths = append(paths, k.Path)
		}
	}
	return paths
}
