package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"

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

// openCentrifugoCluster starts the Centrifugo servers. It also starts a hawser node, whose
// only purpose is to provide an embedded NATS server as their broker. Centrifugo subscribes
// to the same NATS subjects as hawser, so one publisher works for both products. The caller
// must close the cluster even if an error is returned.
func openCentrifugoCluster(ctx context.Context, launch server.Launcher, o clusterOptions) (*cluster, error) {
	c := &cluster{path: "/connection/websocket?cf_protocol=protobuf", dialect: centrifugal{}}
	var err error
	if c.Cluster, err = testbed.NewCluster(testbed.Config{}); err != nil {
		return c, fmt.Errorf("bench: %w", err)
	}
	if c.broker, err = server.StartHawser(ctx, launch); err != nil {
		return c, err
	}
	c.nats = c.broker.Addrs.NATS
	at, err := freeAddresses(clusterNodes)
	if err != nil {
		return c, err
	}
	for i, address := range at {
		edge := netip.MustParseAddrPort(address)
		file := filepath.Join(c.Dir, strconv.Itoa(i+1)+".json")
		if err := writeCentrifugoConfig(file, centrifugoListener(edge), c.nats); err != nil {
			return c, err
		}
		c.Add(centrifugoNode("node-"+strconv.Itoa(i+1), o.centrifugo, file, address))
	}
	return c, c.Start(ctx, c.Nodes()...)
}

// centrifugoNode returns a Centrifugo server whose configuration file makes it listen on address.
func centrifugoNode(id, program, file, address string) *testbed.Node {
	return &testbed.Node{
		ID:     id,
		Launch: testbed.Program(program),
		Args:   []string{"--config=" + file},
		Edge:   address,
		Admin:  address,
		Health: "/health",
	}
}

// writeCentrifugoConfig writes the configuration file of one server. It disables usage
// statistics so that no traffic leaves the host.
func writeCentrifugoConfig(file string, listener map[string]any, nats string) error {
	type section map[string]any
	on := section{"enabled": true}
	text, err := json.Marshal(section{
		"http_server": listener,
		"client":      section{"insecure": true},
		"http_api":    section{"key": apiKey, "external": true},
		"broker": section{"enabled": true, "type": "nats", "nats": section{
			"url": nats, "raw_mode": section{"enabled": true, "prefix": fabric.DefaultPrefix + ".fire.demo."}}},
		"prometheus": on, "health": on, "debug": on,
		"usage_stats": section{"disabled": true},
	})
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	return nil
}
