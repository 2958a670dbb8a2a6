//go:build slow

package machines

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"hawser/edge/client"
)

// TestPackages follows the manual from the .deb package to a cluster of three nodes, and through
// the loss and restoration of that cluster.
func TestPackages(t *testing.T) {
	if unable != "" {
		t.Skip(unable)
	}
	t.Parallel()
	c := newPackagedCluster(t, 11, 12, 13)
	first := c.all[0]
	packets := startCapture(t, c.all)
	join := c.initialize(t, first)
	var history any
	steps := []struct {
		name string
		run  func(t *testing.T)
	}{
		{"Grow", func(t *testing.T) {
			w := c.gatherAt(t, first)
			w.awaitNews(t)
			for _, m := range c.all[1:] {
				c.joinWith(t, m, join)
				w.awaitNews(t)
			}
			eventually(t, "the cluster tolerates a failure", func() bool { return c.spare() == 1 })
			w.awaitNews(t)
			w.report(t)
			secrets := map[string]string{
				"a publication":    payloadMark,
				"the channel name": channel,
				"the join token":   join[strings.LastIndex(join, " ")+1:],
				"a private key":    "PRIVATE KEY",
			}
			for _, name := range []string{"hmac.secret", "resume.secret", "nats.secret", "admin.token", "api.key"} {
				secrets[name] = strings.TrimSpace(first.on(t, "cat /etc/hawser/secrets/"+name))
			}
			packets.checkPrivate(t, payloadMark, secrets)
		}},
		{"UpgradePackage", func(t *testing.T) {
			before := first.on(t, showProcess)
			out := first.on(t, "dpkg -i /var/tmp/hawser.deb")
			if !strings.Contains(out, "still runs the previous version") {
				t.Errorf("dpkg printed no advice:\n%s", out)
			}
			first.on(t, "grep override_rc /etc/needrestart/conf.d/hawser.conf")
			first.on(t, "hawser node upgrade "+first.network())
			if after := first.on(t, showProcess); after != before {
				t.Errorf("the service was restarted:\n%s\n%s", before, after)
			}
			c.awaitGreen(t)
		}},
		{"Tenants", c.floodOneTenant},
		{"Backup", func(t *testing.T) {
			history = readHistory(t, c.all[1])
			c.all[2].on(t, "hawser backup /var/tmp/cluster.backup && hawser backup verify /var/tmp/cluster.backup")
		}},
		{"DestroyAndRestore", func(t *testing.T) {
			for _, m := range c.all {
				m.on(t, "systemctl kill --signal=KILL hawser; dpkg --purge hawser")
			}
			for _, m := range c.all {
				m.on(t, "! systemctl is-active hawser && test -d /etc/hawser/secrets && rm -rf /etc/hawser "+
					"/var/lib/hawser/* && dpkg -i /var/tmp/hawser.deb")
			}
			c.members = nil
			join := c.initialize(t, c.all[2], "--name", "new-1")
			c.joinWith(t, c.all[0], join+" --name new-2")
			c.joinWith(t, c.all[1], join+" --name new-3")
			t.Log(c.all[2].on(t, "hawser restore /var/tmp/cluster.backup --yes"))
			if got := c.all[0].on(t, "hawser tenant show noisy"); !strings.Contains(got, "active") {
				t.Errorf("the tenant was not restored:\n%s", got)
			}
			for _, m := range c.all {
				if got := readHistory(t, m); !reflect.DeepEqual(got, history) {
					t.Errorf("%s returns the history\n%v, want\n%v", m.network(), got, history)
				}
			}
		}},
	}
	for _, step := range steps {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

// newPackagedCluster starts machines on which the .deb package is installed.
func newPackagedCluster(t *testing.T, numbers ...int) *cluster {
	c := newSite(t, "packages", numbers...)
	c.members = nil
	for _, m := range c.all {
		m.start(t)
	}
	for _, m := range c.all {
		m.await(t)
		deb, err := os.Open(filepath.Join(os.Getenv(distEnv), "hawser-linux-"+runtime.GOARCH+".deb"))
		must(t, err)
		defer deb.Close()
		install := m.command("cat >/var/tmp/hawser.deb && dpkg -i /var/tmp/hawser.deb")
		install.Stdin = deb
		finish(t, install)
	}
	return c
}

// initialize sets up the first node, copies its credentials to the operator's machine, and returns
// the join command that it has printed.
func (c *cluster) initialize(t *testing.T, m *machine, flags ...string) (join string) {
	t.Helper()
	began := time.Now()
	out := m.on(t, "hawser cluster init "+strings.Join(flags, " "))
	t.Logf("hawser cluster init took %v", time.Since(began).Round(10*time.Millisecond))
	for to, from := range map[string]string{
		"pki/ca.crt":          "/var/lib/hawser/tls/ca.crt",
		"secrets/admin.token": "/etc/hawser/secrets/admin.token",
		"secrets/hmac.secret": "/etc/hawser/secrets/hmac.secret",
		"secrets/nats.secret": "/etc/hawser/secrets/nats.secret",
	} {
		must(t, os.MkdirAll(filepath.Dir(c.file(to)), 0o700))
		must(t, os.WriteFile(c.file(to), []byte(m.on(t, "cat "+from)), 0o600))
	}
	c.members, c.web = []*machine{m}, nil
	join = regexp.MustCompile(`hawser cluster join \S+ \S+`).FindString(out)
	if join == "" {
		t.Fatalf("the output has no join command:\n%s", out)
	}
	return join
}

func (c *cluster) joinWith(t *testing.T, m *machine, command string) {
	t.Helper()
	began := time.Now()
	m.on(t, command)
	t.Logf("hawser cluster join took %v", time.Since(began).Round(10*time.Millisecond))
	c.members = append(c.members, m)
}

// gatherAt connects clients to one node and starts publishing.
func (c *cluster) gatherAt(t *testing.T, m *machine) *crowd {
	t.Helper()
	w, token := new(crowd), c.clientToken(t)
	for range each {
		l := &listener{way: "node"}
		l.connect(t, client.Config{
			URL:   direct(m.address()),
			Token: func(context.Context, client.TokenReason) (string, error) { return token, nil },
		})
		w.clients = append(w.clients, l)
	}
	w.press = c.startPress(t)
	return w
}

// readHistory returns the publications of the test's channel, as the application API reports them.
func readHistory(t *testing.T, m *machine) (publications []any) {
	t.Helper()
	var out []byte
	eventually(t, "history is available on "+m.network(), func() bool {
		out, _ = m.command(fmt.Sprintf(`curl -s http://127.0.0.1:8060/v1/history -H "Authorization: Bearer $(cat /etc/hawser/secrets/api.key)" `+
			// A failure leaves no publications.
			`-d '{"tenant":%q,"channel":%q,"limit":100}'`, tenant, channel)).Output()
		var page struct{ Publications []any }
		_ = json.Unmarshal(out, &page)
		publications = page.Publications
		return len(publications) > 0
	})
	return publications
}
