//go:build slow

package operate

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestTenantNATSCredentials uses a tenant's credentials on a node that has formed a cluster by
// itself with TLS, which also requires a route to the companion server.
func TestTenantNATSCredentials(t *testing.T) {
	t.Parallel()
	pki, host := newNodePKI(t), harness.Loopback()
	other := newNodePKI(t) // issues the certificate for backends
	other.issue(t, "nats", "--host", host)
	user, password, _ := strings.Cut(natsLogin, ":")
	node := harness.Start(t, harness.Setup{
		Config: harness.ClusterConfig,
		Args: append(pki.issue(t, "n1"), "--node.id=n1", "--nats.tls=required",
			"--nats.listen="+host+":4222", "--nats.cluster_listen="+host+":6222", "--nats.user="+user,
			"--nats.tls_cert_file="+other.file("nats.crt"), "--nats.tls_key_file="+other.file("nats.key")),
		Environ: []string{"HAWSER_NATS_PASSWORD=" + password},
	})
	tenant := func(args ...string) string {
		t.Helper()
		stdout, stderr, code := harness.Run(t, nil,
			append(append([]string{"tenant"}, args...), "--admin=http://"+node.Admin, "-o", "json")...)
		if code != 0 {
			t.Fatalf("hawser tenant %v: exit code %d: %s", args, code, stderr)
		}
		return stdout
	}
	connect := func(name string) (*nats.Conn, string) {
		t.Helper()
		var printed struct {
			User     string `json:"nats_user"`
			Password string `json:"nats_password"`
		}
		if err := json.Unmarshal([]byte(tenant("nats", "add", "acme", name)), &printed); err != nil {
			t.Fatal(err)
		}
		nc, err := nats.Connect("tls://"+host+":4222", nats.RootCAs(other.file("ca.crt")),
			nats.UserInfo(printed.User, printed.Password),
			nats.NoReconnect(), nats.Timeout(testkit.Patience),
			nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(nc.Close)
		return nc, printed.Password
	}
	request := func(nc *nats.Conn, subject, body string) string {
		t.Helper()
		m, err := nc.Request(subject, []byte(body), testkit.Patience)
		if err != nil {
			return err.Error()
		}
		return string(m.Data)
	}
	tenant("add", "acme")
	first, secret := connect("first")
	second, _ := connect("second")
	shown := tenant("show", "acme") + tenant("nats", "ls", "acme")
	if strings.Contains(shown, secret) || !strings.Contains(shown, `"second"`) {
		t.Errorf("the commands must show the names but not the passwords:\n%s", shown)
	}

	testkit.Eventually(t, "a publication is stored", func() bool {
		return strings.Contains(request(first, "hw.pub.acme.chat", `"hello"`), `"seq":1`)
	})
	for _, c := range []struct{ subject, body, want string }{
		{"hw.fire.acme.chat", `"wrong subject"`, `"seq":2`},
		{"hw.user.acme.ann", `1`, `"gone"`},
		{"hw.app.acme.history", `{"channel":"chat"}`, `hello`},
	} {
		if got := request(first, c.subject, c.body); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.subject, got, c.want)
		}
	}
	tenant("add", "other")
	got := request(first, "hw.app.acme.history", `{"tenant":"other","channel":"chat"}`)
	if !strings.Contains(got, "error") {
		t.Errorf("a request that names another tenant in its body: got %s", got)
	}

	tenant("nats", "remove", "acme", "first")
	testkit.Eventually(t, "the revoked credential is disconnected", first.IsClosed)
	tenant("set", "acme", "--set", "limits.messages_per_second=1")
	testkit.Eventually(t, "the tenant's message rate applies", func() bool {
		return strings.Contains(request(second, "hw.pub.acme.chat", `1`), `"code":429`)
	})
	tenant("suspend", "acme")
	testkit.Eventually(t, "the suspended tenant is disconnected", second.IsClosed)
}

// TestCredentialsWithoutEffect uses a node without nats.tls and without the application API.
func TestCredentialsWithoutEffect(t *testing.T) {
	t.Parallel()
	node := harness.Start(t, harness.Setup{Config: harness.ClusterConfig})
	for _, c := range []struct {
		command string
		code    int
		want    string
	}{
		{"tenant add acme", 0, "API keys have no effect yet"},
		{"tenant nats add acme shop", 2, "nats.tls is off"},
		{"tenant key create acme billing", 2, "applications.listen"},
		{"tenant set acme --origin https://acme.example", 0, "acme"},
	} {
		stdout, stderr, code := harness.Run(t, nil, append(strings.Fields(c.command), "--admin=http://"+node.Admin)...)
		if code != c.code || !strings.Contains(stdout+stderr, c.want) || strings.Contains(stdout, "hwnats_") {
			t.Errorf("%s: got exit code %d and %s%s, want %d and %q", c.command, code, stdout, stderr, c.code, c.want)
		}
	}
	testkit.Eventually(t, "doctor reports the key", func() bool {
		stdout, _, _ := harness.Run(t, nil, "doctor", "--admin=http://"+node.Admin)
		return strings.Contains(stdout, "the API keys of acme have no effect")
	})
}
