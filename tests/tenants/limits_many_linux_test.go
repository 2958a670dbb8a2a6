//go:build slow

package tenants

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	"hawser/edge/observe/metrics"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const manyTenants = 1000

// importLimited registers manyTenants tenants that may each have one connection.
func importLimited(t *testing.T, c *harness.Cluster, withKeys bool) (names []string) {
	t.Helper()
	var records []*clusterv1.TenantRecord
	for i := range manyTenants {
		name := fmt.Sprintf("t%04d", i)
		settings := tenants.Settings{Limits: tenants.Limits{Connections: 1, MessagesPerSecond: 10}}
		if withKeys {
			key, _ := tenants.NewAPIKey(name, "default")
			settings.Auth = tenants.Auth{HMACSecret: tenants.NewSigningSecret()}
			settings.APIKeys = []tenants.APIKey{key}
		}
		names = append(names, name)
		records = append(records, &clusterv1.TenantRecord{
			Name:      name,
			CreatedMs: 1,
			Salt:      make([]byte, ring.TenantSaltBytes),
			Document:  settings.Encode(),
		})
	}
	export, err := tenants.Export(records)
	if err == nil {
		_, err = c.Admin().ImportTenants(t.Context(), export)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		limitSite{c}.awaitUsage(t, n, names[manyTenants-1], "the tenant is known", func(u api.TenantUsage) bool {
			return !u.Since.IsZero()
		})
	}
	return names
}

// TestThousandTenants gives each of 1,000 tenants a client on a channel of the same name.
func TestThousandTenants(t *testing.T) {
	harness.NeedFiles(t, 2*manyTenants)
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes: 1,
		Args:  []string{"--edge.ping_interval=10m", "--edge.pong_timeout=5m"},
	})
	n := c.Nodes[0]
	series := func(name string) (count int, sum float64) {
		for key, value := range n.Metrics() {
			if strings.HasPrefix(key, name+"{") {
				count, sum = count+1, sum+value
			}
		}
		return count, sum
	}
	names := importLimited(t, c, false)
	if count, _ := series("hawser_tenant_connections"); count != 1 {
		t.Errorf("idle tenants have %d series, want only the one for other tenants", count)
	}
	var sockets []*wsclient.Socket
	for _, name := range names {
		socket := mustConnectTo(t, n, name)
		wantParts(t, socket.Ask(`{"id":2,"subscribe":{"channel":"fire.a"}}`), "subscribed")
		sockets = append(sockets, socket)
	}
	for i, socket := range sockets {
		wantParts(t, socket.Ask(`{"publish":{"channel":"fire.a","data":%q}}`, names[i]), `"publication"`, names[i])
	}
	last := names[manyTenants-1]
	wantParts(t, mustOpenLimitSocket(t, n, "/ws/"+last).Ask(`{"id":1,"connect":{}}`), "limit of 1 connections")
	limitSite{c}.awaitUsage(t, n, last, "its own usage", func(u api.TenantUsage) bool {
		return u.Connections == 1 && u.Messages == 1 && u.Deliveries == 1
	})
	testkit.Eventually(t, "a bounded number of series accounts for all tenants", func() bool {
		count, connections := series("hawser_tenant_connections")
		_, deliveries := series("hawser_tenant_deliveries_total")
		return count == metrics.MaxTenantLabels+1 && connections == manyTenants && deliveries == manyTenants
	})
}

// TestMeasureIdleTenants reports what a node of an idle cluster uses without and with 1,000 tenants.
func TestMeasureIdleTenants(t *testing.T) {
	if os.Getenv("HAWSER_SCALE") != "1" {
		t.Skip("this measurement takes two minutes; set HAWSER_SCALE=1")
	}
	const period = 40 * time.Second
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Args: []string{"--admin.pprof"}})
	var messages, bytes atomic.Int64
	if _, err := harness.ConnectApp(t, c.NATSURL()).Subscribe(">", func(m *nats.Msg) {
		messages.Add(1)
		bytes.Add(int64(len(m.Subject) + len(m.Data)))
	}); err != nil {
		t.Fatal(err)
	}
	n := c.Nodes[0]
	measure := func(what string) (goroutines float64) {
		heap, goroutines := n.SettledHeap(), n.Metric("go_goroutines")
		messages.Store(0)
		bytes.Store(0)
		cpu := n.CPU()
		<-time.After(period)
		t.Logf("%s: heap %.1f MB, %v goroutines, CPU %.2f%% of a core; NATS traffic of the cluster: "+
			"%.1f messages and %.0f bytes per second", what, heap/1e6, goroutines,
			100*(n.CPU()-cpu).Seconds()/period.Seconds(), float64(messages.Load())/period.Seconds(),
			float64(bytes.Load())/period.Seconds())
		return goroutines
	}
	before := measure("no tenants")
	importLimited(t, c, true)
	if after := measure("1,000 tenants"); after > before+20 {
		t.Errorf("idle tenants added %v goroutines", after-before)
	}
}
