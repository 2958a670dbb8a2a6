package bench

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"

	"hawser/cluster/fabric/streams"
	"hawser/edge/node/config"
	"hawser/proto/support/ticks"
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
	certificate, err := a.newCluster(testbed.Config{Name: "node", Launch: launch, Settings: settings})
	if err != nil {
		return err
	}
	for range clusterNodes {
		n, err := setUpNode(ctx, a.cluster, certificate, &a.plan)
		if err == nil {
			err = n.Start()
		}
		if err == nil {
			err = n.Await(ctx, nil)
		}
		if err != nil {
			return err
		}
	}
	a.plan.ConfigDir, a.idLifetime = a.cluster.Nodes()[0].Dir, streams.DuplicateWindow
	a.victim = func() (*testbed.Node, error) { return streamLeader(ctx, a.cluster) }
	a.measureHistory = func() (float64, error) { return measureStreams(ctx, a.cluster) }
	if err := a.cluster.AwaitHealthy(ctx); err != nil {
		return err
	}
	return awaitReplicas(ctx, a.cluster)
}

// awaitReplicas waits until every stream has a current replica on each node. A stream that the first node
// has created gains its other replicas only after the cluster has formed.
func awaitReplicas(ctx context.Context, c *testbed.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, testbed.StepTimeout)
	defer cancel()
	err := ticks.Await(ctx, statusInterval, func() bool {
		status, err := testbed.Admin(c.Nodes()...).Cluster(ctx)
		if err != nil || status.NATS == nil {
			return false
		}
		for _, stream := range status.NATS.Streams {
			if stream.Leader == "" || stream.Replicas < clusterNodes || stream.Missing > 0 {
				return false
			}
		}
		return len(status.NATS.Streams) > 0
	})
	if err != nil {
		return fmt.Errorf("wait for %d replicas of every stream: %w", clusterNodes, err)
	}
	return nil
}

// newCluster creates an empty cluster, and the certificate for its client ports.
func (a *appRun) newCluster(cfg testbed.Config) (certificate testbed.Certificate, err error) {
	if a.cluster, err = testbed.NewCluster(cfg); err != nil {
		return certificate, err
	}
	certificate, err = testbed.WriteCertificate(a.cluster.Dir)
	a.plan.CAFile = certificate.CertFile
	return certificate, err
}

// startCentrifugo starts Redis and three Centrifugo nodes. Like hawser's, their API has a port without TLS.
func (a *appRun) startCentrifugo(ctx context.Context, _ *Run) error {
	certificate, err := a.newCluster(testbed.Config{})
	if err != nil {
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
	if err := a.redis.start(ctx, a.options.redis, dir, certificate, at[2*clusterNodes:]); err != nil {
		return err
	}
	redis := a.redis.centrifugoSettings()
	secure := tlsOptions{enabled: true, certFile: certificate.CertFile, keyFile: certificate.KeyFile}
	for i := range clusterNodes {
		id, edge, internal := "node-"+strconv.Itoa(i+1), at[2*i], at[2*i+1]
		file := filepath.Join(dir, id+".json")
		text, err := json.Marshal(centrifugoAppConfig(secure.centrifugoListeners(edge, internal), redis, secret, a.filling.retained()))
		if err := errors.Join(err, os.WriteFile(file, text, 0o600)); err != nil {
			return err
		}
		a.cluster.Add(centrifugoNode(id, a.options.centrifugo, file, internal))
		a.plan.Edges = append(a.plan.Edges, netip.MustParseAddrPort(edge))
		a.plan.APIs = append(a.plan.APIs, "http://"+internal)
	}
	a.plan.ConfigDir, a.plan.CentrifugoShare, a.plan.App.IsCentrifugo = dir, 1, true
	a.victim = func() (*testbed.Node, error) { return a.cluster.Nodes()[0], nil } // the nodes have no roles
	a.measureHistory = func() (float64, error) { return a.redis.measure(ctx) }
	return a.cluster.Start(ctx, a.cluster.Nodes()...)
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
