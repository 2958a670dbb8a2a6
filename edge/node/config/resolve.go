package config

import (
	"cmp"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"hawser/cluster/membership"
	"hawser/proto/names"
)

// Resolve fills in derived defaults. It takes node.id from node.data_dir or the host name,
// edge.shards from the number of CPUs, and edge.max_frame_bytes from
// edge.max_message_bytes. It is idempotent, and node.New calls it.
func (c Config) Resolve() Config {
	if c.Node.ID == "" {
		host, _ := os.Hostname() // nodeID turns "" into "node"
		c.Node.ID = cmp.Or(membership.StoredID(c.Node.DataDir), nodeID(host))
	}
	if c.Edge.Shards == 0 {
		c.Edge.Shards = runtime.GOMAXPROCS(0)
	}
	if c.Edge.MaxFrameBytes == 0 {
		c.Edge.MaxFrameBytes = c.Edge.MaxMessageBytes
	}
	if len(c.Cluster.Join) > 0 && c.Cluster.BootstrapExpect == 1 {
		c.Cluster.BootstrapExpect = 0 // a joining node never bootstraps a cluster
	}
	c.Channels, c.Webhooks = c.Rules(), resolveWebhooks(c.Webhooks)
	return c
}

// PublishSubject returns the NATS subject on which a tenant's backend calls the API's publish method.
func (c Config) PublishSubject(tenant string) string {
	return c.NATS.Prefix + ".app." + tenant + ".publish"
}

// SubjectFor returns the NATS subject on which backends can publish directly to a channel. The
// subject depends on the class of the channel's rule.
func (c Config) SubjectFor(rule ChannelRule, tenant, channel string) string {
	kind := "fire"
	if rule.Class == History {
		kind = "pub"
	}
	return strings.Join([]string{c.NATS.Prefix, kind, tenant, names.Subject(channel)}, ".")
}

// RuleOf returns the first rule that matches the given channel, with defaults applied. It
// also returns the rule's 1-based position, or 0 if no rule matches.
func (c Config) RuleOf(channel string) (rule ChannelRule, number int) {
	for i, rule := range c.Rules() {
		if names.Match(rule.Pattern, channel) {
			return rule, i + 1
		}
	}
	return ChannelRule{}, 0
}

// maxNodeIDBytes is the maximum length of node.id, which is a token in NATS subjects.
const maxNodeIDBytes = 64

// nodeID converts a host name to a single subject token. For example, "web-1.example.org"
// becomes "web-1-example-org".
func nodeID(host string) string {
	id := strings.Map(func(r rune) rune {
		if names.IsToken(string(r)) {
			return r
		}
		return '-'
	}, host)
	if id = strings.Trim(id, "-"); id == "" {
		return "node"
	}
	return id[:min(len(id), maxNodeIDBytes)]
}

// AuditFile returns the path of the audit log.
func (c Config) AuditFile() string {
	return cmp.Or(c.Admin.AuditFile, filepath.Join(c.Node.DataDir, "audit.jsonl"))
}
