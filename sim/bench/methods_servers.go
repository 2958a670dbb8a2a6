package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"hawser/proto/support/ticks"
	"hawser/sim/bench/server"
	"hawser/sim/testbed"
)

// methodRules are hawser's channel rules for the table. Centrifugo has a namespace for each that it can match.
const methodRules = "[{pattern: 'room:*', subscribe: allow, presence: true}, " +
	"{pattern: 'state:*', subscribe: refuse, class: state}, " +
	"{pattern: 'short:*', subscribe: refuse, class: history, history_messages: 10}, " +
	"{pattern: 'long:*', subscribe: refuse, class: history, history_messages: 1000}, " +
	"{pattern: '>', subscribe: allow}]"

// methodServers holds the three nodes of one product and their clients. All calls go to the first node.
type methodServers struct {
	isCentrifugo bool

	// Set when the servers start.
	cluster *testbed.Cluster
	redis   redisGroup
	secret  string // signs the clients' tokens
	http    *httpCaller
	streams eventStreams
}

func (s *methodServers) startHawser(ctx context.Context, launch server.Launcher) (err error) {
	s.secret = rand.Text() + rand.Text()
	sum := sha256.Sum256([]byte(apiKey))
	key := "bench:" + scaleTenant + ":publish+read+users+purge:" + hex.EncodeToString(sum[:])
	s.cluster, err = testbed.NewCluster(testbed.Config{Name: "node", Launch: launch, Settings: testbed.Settings{
		"channels":          methodRules,
		"auth.hmac_secret":  s.secret,
		"applications.keys": []string{key},
		"cluster.placement": "accept", // as in Centrifugo, a client stays on the node that it has connected to
	}})
	if err != nil {
		return err
	}
	if err := s.cluster.Bootstrap(clusterNodes); err != nil {
		return err
	}
	if err := s.cluster.Start(ctx, s.cluster.Nodes()...); err != nil {
		return err
	}
	s.http = newHTTPCaller("http://"+s.cluster.Nodes()[0].API, false)
	return awaitReplicas(ctx, s.cluster)
}

func (s *methodServers) startCentrifugo(ctx context.Context, o methodsOptions) (err error) {
	s.secret = rand.Text() + rand.Text()
	if s.cluster, err = testbed.NewCluster(testbed.Config{}); err != nil {
		return err
	}
	at, err := freeAddresses(clusterNodes + 1)
	if err != nil {
		return err
	}
	if err := s.redis.start(ctx, o.redis, s.cluster.Dir, testbed.Certificate{}, at[clusterNodes:]); err != nil {
		return err
	}
	for i, address := range at[:clusterNodes] {
		id := "node-" + strconv.Itoa(i+1)
		file := filepath.Join(s.cluster.Dir, id+".json")
		config := centrifugoAppConfig(centrifugoListener(netip.MustParseAddrPort(address)),
			s.redis.centrifugoSettings(), s.secret, 0)
		config["uni_sse"] = members{"enabled": true}
		config["channel"] = members{"namespaces": []members{
			{"name": "room", "presence": true},
			{"name": "short", "history_size": 10, "history_ttl": "1h"},
			{"name": "long", "history_size": 1000, "history_ttl": "1h"},
		}}
		text, err := json.Marshal(config)
		if err := errors.Join(err, os.WriteFile(file, text, 0o600)); err != nil {
			return err
		}
		s.cluster.Add(centrifugoNode(id, o.centrifugo, file, address))
	}
	s.http = newHTTPCaller("http://"+at[0], true)
	return s.cluster.Start(ctx, s.cluster.Nodes()...)
}

// close stops everything that has been started.
func (s *methodServers) close() {
	if s.cluster != nil {
		s.redis.close()
		s.cluster.Close()
	}
	if s.http != nil {
		s.http.close()
	}
	s.streams.close()
}

// cpuTime returns the total CPU time of the servers, including Redis.
func (s *methodServers) cpuTime() (sum time.Duration, err error) {
	for _, n := range append(s.cluster.Nodes(), s.redis.servers...) {
		used, readErr := testbed.CPUTime(n.Process().Pid())
		sum, err = sum+used, cmp.Or(err, readErr)
	}
	return sum, err
}

// callAll makes the calls that the product has, without timing them.
func (s *methodServers) callAll(ctx context.Context, calls []apiCall) error {
	for _, c := range calls {
		call, err := s.http.prepare(c)
		if err == nil {
			_, err = call(ctx)
		}
		if err != nil && !errors.Is(err, errNoSuchMethod) {
			return err
		}
	}
	return nil
}

// setUp is like callAll, but repeats the calls if they fail, because a new cluster may still be creating a stream.
func (s *methodServers) setUp(ctx context.Context, calls []apiCall) (last error) {
	ctx, cancel := context.WithTimeout(ctx, methodTimeout)
	defer cancel()
	err := ticks.Await(ctx, statusInterval, func() bool {
		last = s.callAll(ctx, calls)
		return last == nil
	})
	return cmp.Or(last, err)
}
