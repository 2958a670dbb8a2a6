package config

import (
	"reflect"
	"slices"
	"strings"
)

// A scope states whether a setting may differ between the nodes of a cluster.
type scope int

const (
	unclassified scope = iota
	perNode            // may differ
	clusterWide        // must be equal
	confidential       // must be equal, and may contain a secret, for example in a URL
)

// scopes classifies every key by its section and its name. A top-level list has the name "".
// Addresses, paths of certificates, and limits that follow from a machine's size are per node.
var scopes = map[string]map[scope]string{
	"node": {perNode: "id data_dir release log_level log_format drain_timeout drain_rate supervised"},
	"edge": {
		clusterWide: `origins stream_secret max_header_bytes max_message_bytes max_frame_bytes max_connections_per_ip rate_messages rate_burst
			rate_bytes outbox_bytes recovery_bytes recovery_messages max_channels max_rpc_in_flight presence_grace tls_tickets`,
		perNode: `listen engine header_timeout connect_timeout ping_interval pong_timeout close_timeout compression compression_min_bytes
			max_connections accept_rate accept_burst proxy_protocol_from forwarded_from balancer_timeout balancer_listen outbox_total_bytes
			hot_bytes hot_total_bytes shards demo tls_cert_file tls_key_file http2 http3 ebpf`,
	},
	"acme": {
		clusterWide: "directory",
		perNode:     "domains email ca_file eab_key_id eab_key http_listen",
	},
	"auth": {
		confidential: "hmac_secret hmac_previous jwks_url resume_secret",
		clusterWide: `public_keys jwks_refresh jwks_timeout audience issuer tenant tenant_claim permissions_claim algorithms max_token_bytes leeway
			user_claim public_claims app_claims allow_anonymous resume_window max_sessions_per_user`,
	},
	"channels": {clusterWide: ""},
	"paths":    {clusterWide: ""},
	"nats": {
		clusterWide: "prefix",
		perNode: `url listen tls plaintext_clients credentials_file user password token tls_ca_file tls_cert_file tls_key_file jetstream_domain
			rpc_timeout interest_linger data_connections max_requests publish_queue publish_queue_bytes max_subscriptions history_rate history_queue
			jetstream max_memory max_store sync_interval cluster_name cluster_listen routes accept_fresh_store`,
	},
	"cluster": {
		clusterWide: "name voters leader_timeout",
		perNode: `listen advertise public_url admin_url bootstrap_expect join join_token voter zone pool weight placement move_within tls_dir
			tls_ca_file tls_cert_file tls_key_file`,
	},
	"region": {
		confidential: "secret",
		clusterWide:  "name",
		perNode:      "listen advertise",
	},
	"journal": {
		clusterWide: "age bytes replicas",
		perNode:     "mode wait queue events event_rate",
	},
	"anomaly":  {clusterWide: "enabled"},
	"forecast": {clusterWide: "enabled"},
	"admin":    {perNode: "listen tokens certificates audit_file audit_bytes tls_cert_file tls_key_file tls_client_ca_file pprof"},
	"applications": {
		confidential: "keys keys_file",
		perNode:      "listen max_calls tls_cert_file tls_key_file",
	},
	"outbox": {
		confidential: "url",
		clusterWide:  "tenants",
	},
	"webhooks": {confidential: ""},
	"hooks": {
		confidential: "url token",
		clusterWide:  "connect headers rpc timeout outage per_tenant",
		perNode:      "max_in_flight",
	},
	"routes":  {confidential: ""},
	"filters": {confidential: ""},
}

// taggedScopes classifies the keys of the protocols' sections by their scope tag.
var taggedScopes = map[string]scope{"cluster": clusterWide, "confidential": confidential}

func (k Key) scope() scope {
	section, name, _ := strings.Cut(k.settingKey(), ".")
	for s, names := range scopes[section] {
		if names == name || slices.Contains(strings.Fields(names), name) {
			return s
		}
	}
	return taggedScopes[k.scopeTag]
}

// IsClusterWide reports whether the key must have the same value on all nodes of a cluster.
func (k Key) IsClusterWide() bool { return k.scope() >= clusterWide }

// IsStored reports whether "hawser config apply" stores the key in the cluster. The directory of the
// ACME server stays with the other keys of its section, which describe a machine.
func (k Key) IsStored() bool { return k.IsClusterWide() && k.Live && k.Section() != "acme" }

// WithKeysOf returns a copy of c in which the selected keys have the values of the other configuration.
func (c Config) WithKeysOf(other Config, isSelected func(Key) bool) Config {
	to, from := reflect.ValueOf(&c).Elem(), reflect.ValueOf(other)
	for _, k := range Keys(c) {
		if isSelected(k) {
			to.FieldByIndex(k.index).Set(from.FieldByIndex(k.index))
		}
	}
	return c
}

// joinKeys are the keys that only help a node to enter its cluster.
var joinKeys = []string{"cluster.bootstrap_expect", "cluster.join", "cluster.join_token", "cluster.weight", "nats.routes", "nats.accept_fresh_store"}

// IsJoinKey reports whether the key with the given Key.Path has no effect on a running member of a
// cluster, so that a change is no reason for a restart.
func IsJoinKey(path string) bool { return slices.Contains(joinKeys, path) }
