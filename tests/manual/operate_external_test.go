//go:build slow

package manual

import (
	"crypto/tls"
	"net"
	"os"
	"slices"
	"testing"

	"hawser/cluster/acme/acmetest"
	"hawser/tests/testkit"
)

// TestOperateExternalServices runs a node with three external NATS servers and a certificate from
// Pebble, which cannot run in a parallel test.
func TestOperateExternalServices(t *testing.T) {
	ca := acmetest.Start(t, true)
	s := newOperatorSite(t, 4)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	s.environ = append(s.environ, "NATS_SERVER="+self, "ACME_ROOT="+ca.ServerFile, "EAB_KEY="+acmetest.EABKey)
	s.swap = []string{"https://ca.example.org/acme/directory", ca.Directory, "kid-1", acmetest.EABKeyID}
	address := s.relocate(1, "NODE_HOST:443")
	ca.SendChallengesTo(address)
	s.follow(t, externalSteps)
	testkit.Within(t, stepTimeout, "the node serves a certificate from the CA", func() bool {
		conn, err := tls.DialWithDialer(&net.Dialer{Timeout: testkit.Patience}, "tcp", address,
			&tls.Config{ServerName: "ws.example.org", RootCAs: ca.IssuedRoots})
		return err == nil && conn.Close() == nil
	})
}

var _ = accountSteps("TestOperateExternalServices", externalSteps)

var externalSteps = slices.Concat(credentialSteps, []operatorStep{
	{page: "nats", marker: "cert ca"},
	natsServerStep(1, "10.0.1.1"), natsServerStep(2, "10.0.1.2"), natsServerStep(3, "10.0.1.3"),
	singleNodeStep(1),
	{
		page:   "nats",
		marker: "```yaml",
		run: "sed -i /^nats:/d /etc/hawser/hawser.yml; cat example >>/etc/hawser/hawser.yml; " +
			"cp nats-pki/ca.crt /etc/hawser/tls/nats-ca.crt",
	},
	{page: "tls", marker: "listen: :443", merge: true},
	{
		page:   "tls",
		marker: "directory",
		merge:  true,
		run:    `cp "$ACME_ROOT" /etc/hawser/tls/acme-root.crt; echo "$EAB_KEY" >/etc/hawser/acme-eab.key; serve; await_ready`,
		check:  "ls node-?/*/lib/nats/jetstream/*/streams",
		want:   "HW_hw_news_all",
	},
})

func natsServerStep(node int, host string) operatorStep {
	return operatorStep{
		node: node,
		file: "deploy/nats/nats.conf",
		swap: []string{"0.0.0.0", host, "sync_interval: always", ""},
		run: `install -D nats-pki/ca.crt /etc/nats/tls/ca.crt
		cp nats-pki/nats-$n.crt /etc/nats/tls/nats.crt; cp nats-pki/nats-$n.key /etc/nats/tls/nats.key; cp example /etc/nats/nats.conf
		export NATS_NAME=nats-$n DEMO_APP=app-secret HAWSER="\"$(cat nats.secret)\"" HAWSER_TEST_NATS_FILE=/etc/nats/nats.conf
		cd "$REPOSITORY/tests/manual"; in_background nats-$n "$NATS_SERVER"`,
		check: "grep 'Server is ready' nats-$n.log",
	}
}
