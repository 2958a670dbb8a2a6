package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"hawser/cluster/fabric/streams"
	"hawser/edge/node/config"
	"hawser/sim/testbed"
)

// roomRule is hawser's channel rule for the rooms. It precedes historyRule.
const roomRule = "{pattern: 'room:*', subscribe: token, presence: true}"

// startHawser forms a cluster as an operator does.
func (a *appRun) startHawser(ctx context.Context, _ *Run) error {
	if a.options.profiles != "" {
		if err := os.MkdirAll(a.options.profiles, 0o755); err != nil {
			return fmt.Errorf("--cpu-profiles: %w", err)
		}
	}
	settings := testbed.Settings{
		"channels":    fmt.Sprintf("[%s, {%s}]", roomRule, historyRule),
		"admin.pprof": a.options.profiles != "",
	}
	if a.filling != nil {
		a.filling.raiseLimits(settings, roomRule)
	}
	launch := withEnvironment(a.launch, a.options.fill.coreEnvironment()...)
	if err := a.createWithTLS(testbed.Config{Name: "node", Launch: launch, Settings: settings}); err != nil {
		return err
	}
	if err := a.setUpNodes(ctx, clusterNodes, (*testbed.Node).Start); err != nil {
		return err
	}
	a.idLifetime = streams.DuplicateWindow
	a.victim = func() (*testbed.Node, error) { return streamLeader(ctx, a.cluster) }
	a.measureHistory = func() (float64, error) { return measureStreams(ctx, a.cluster) }
	return awaitReplicas(ctx, a.cluster)
}

// startCentrifugo starts Redis and three Centrifugo nodes. Like hawser's, their API has a port without TLS.
func (a *appRun) startCentrifugo(ctx context.Context, _ *Run) error {
	if err := a.createWithTLS(testbed.Config{}); err != nil {
		return err
	}
	at, err := freeAddresses(3 * clusterNodes)
	if err != nil {
		return err
	}
	secret, dir := rand.Text()+rand.Text(), a.cluster.Dir
	if err := writeSecrets(dir, secret); err != nil {
		return err
	}
	a.redis.isDurable = a.product == appDurableCentrifugo
	if err := a.redis.start(ctx, a.options.redis, dir, a.certificate, at[2*clusterNodes:]); err != nil {
		return err
	}
	redis := a.redis.centrifugoSettings()
	secure := tlsOptions{enabled: true, certFile: a.certificate.CertFile, keyFile: a.certificate.KeyFile}
	for i := range clusterNodes {
		edge, internal := at[2*i], at[2*i+1]
		settings := centrifugoAppConfig(secure.centrifugoListeners(edge, internal), redis, secret, a.filling.retained())
		if err := a.addCentrifugo(a.options.centrifugo, internal, settings); err != nil {
			return err
		}
		a.plan.Edges = append(a.plan.Edges, netip.MustParseAddrPort(edge))
		a.plan.APIs = append(a.plan.APIs, "http://"+internal)
	}
	a.plan.ConfigDir, a.plan.CentrifugoShare, a.plan.App.IsCentrifugo = dir, 1, true
	a.victim = func() (*testbed.Node, error) { return a.cluster.Nodes()[0], nil } // the nodes have no roles
	a.measureHistory = func() (float64, error) { return a.redis.measure(ctx) }
	return a.startNodes(ctx)
}

// writeSecrets writes the token secret and the API key to the files in which a population expects them.
func writeSecrets(dir, secret string) error {
	return errors.Join(
		os.Mkdir(filepath.Dir(filepath.Join(dir, hmacSecretFile)), 0o700),
		os.WriteFile(filepath.Join(dir, hmacSecretFile), []byte(secret), 0o600),
		os.WriteFile(filepath.Join(dir, config.APIKeyFile), []byte(apiKey), 0o600),
	)
}

// centrifugoAppConfig returns the configuration of one node. The Redis engine is its broker, history and presence.
func centrifugoAppConfig(listeners, redis map[string]any, secret string, retained int) map[string]any {
	type section map[string]any
	personal := channelOptions{history: "memory"}.centrifugoRule()
	personal["history_size"] = retained
	personal["name"], personal["allow_user_limited_channels"] = "user", true
	room := section{
		"name":                          "room",
		"presence":                      true,
		"join_leave":                    true,
		"allow_subscribe_for_client":    true,
		"allow_presence_for_subscriber": true,
	}
	return section{
		"http_server": listeners,
		"engine":      section{"type": "redis", "redis": redis},
		"client":      section{"token": section{"hmac_secret_key": secret}},
		"http_api":    section{"key": apiKey},
		"channel":     section{"namespaces": []any{personal, room}},
		"prometheus":  section{"enabled": true}, // hawser always collects its metrics too
		"health":      section{"enabled": true},
		"usage_stats": section{"disabled": true}, // no traffic may leave the host
	}
}
