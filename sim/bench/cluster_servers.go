package bench

import (
	"context"
	"net/netip"

	"hawser/cluster/fabric"
	"hawser/sim/bench/server"
	"hawser/sim/testbed"
)

// centrifugoBuild is the command that installs the binary for --centrifugo. Centrifugo is
// not a module dependency.
const centrifugoBuild = "GOBIN=$HOME/bin go install github.com/centrifugal/centrifugo/v6@v6.9.1"

// centrifugoPhases lists the benchmark phases that can run on Centrifugo, because they do
// not require resumable sessions.
var centrifugoPhases = []string{"connect", "deliver", "reconnect", "kill"}

// startHawser bootstraps a cluster with embedded NATS and without TLS.
func (s *clusterRun) startHawser(ctx context.Context) error {
	if err := s.create(testbed.Config{Name: "node", Launch: s.launch}); err != nil {
		return err
	}
	if err := s.cluster.Bootstrap(clusterNodes); err != nil {
		return err
	}
	for i, n := range s.cluster.Nodes() {
		n.Args = append(n.Args, server.OpenToAll...)
		n.Settings["cluster.placement"], n.Settings["cluster.weight"] = s.options.placement, s.options.weights[i]
	}
	s.nats = s.cluster.Nodes()[0].NATS
	return s.startNodes(ctx)
}

// startCentrifugo starts the Centrifugo servers. It also starts a hawser node, whose only purpose is to
// provide an embedded NATS server as their broker. Centrifugo subscribes to the same NATS subjects as
// hawser, so one publisher works for both products.
func (s *clusterRun) startCentrifugo(ctx context.Context) (err error) {
	if err := s.create(testbed.Config{}); err != nil {
		return err
	}
	if s.broker, err = server.StartHawser(ctx, s.launch); err != nil {
		return err
	}
	s.nats = s.broker.Addrs.NATS
	at, err := freeAddresses(clusterNodes)
	if err != nil {
		return err
	}
	for _, address := range at {
		config := centrifugoNATSConfig(centrifugoListener(netip.MustParseAddrPort(address)), s.nats)
		if err := s.addCentrifugo(s.options.centrifugo, address, config); err != nil {
			return err
		}
	}
	return s.startNodes(ctx)
}

// centrifugoNATSConfig returns the configuration of one server whose broker is NATS. It disables usage
// statistics so that no traffic leaves the host.
func centrifugoNATSConfig(listener map[string]any, nats string) map[string]any {
	type section map[string]any
	on := section{"enabled": true}
	return section{
		"http_server": listener,
		"client":      section{"insecure": true},
		"http_api":    section{"key": apiKey, "external": true},
		"broker": section{"enabled": true, "type": "nats", "nats": section{
			"url": nats, "raw_mode": section{"enabled": true, "prefix": fabric.DefaultPrefix + ".fire.demo."}}},
		"prometheus": on, "health": on, "debug": on,
		"usage_stats": section{"disabled": true},
	}
}
