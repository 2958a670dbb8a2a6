//go:build slow

package stored

import (
	"encoding/json"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/edge/auth"
	"hawser/edge/client"
	"hawser/edge/node/resumesecret"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

var rewrite = flag.Bool("rewrite", false, "build the selected releases, and write their data directories into testdata")

// TestDataDirectories starts the current version on the data directory of each release. Everything
// that the release has stored must be there, and the node must be able to add to it.
func TestDataDirectories(t *testing.T) {
	for i, release := range harness.Releases {
		t.Run(release.Name(), func(t *testing.T) {
			t.Parallel()
			archive := filepath.Join("testdata", release.Name()+".tar.gz")
			if *rewrite {
				writeArchive(t, i, archive)
			}
			n, r := restoreNode(t, i, archive)
			n.start()

			n.checkRaftState(r)
			n.checkSession(r)
			if i >= sinceSettings {
				n.checkSettings()
			}
			if i >= sinceRevocations {
				n.checkRevocation()
			}
			if i >= sinceWebhooks {
				n.checkWebhook(r)
			}
			for tenant := range r.Positions {
				n.checkHistory(tenant, r)
			}
			if i >= sinceTenants {
				n.checkTenant(r)
				n.wantOutput("region ls", "west")
				n.wantOutput("backup verify "+filepath.Join(n.dir, backupFile), "journal", "history", "state")
			}
			if i >= sincePowerLoss {
				t.Run("power loss", func(t *testing.T) { checkPowerLoss(t, i, archive) })
			}
			if i >= sinceCounts {
				t.Run("restored copy", func(t *testing.T) { checkRestoredCopy(t, i, archive) })
				n.checkPlainNode(r)
			}
		})
	}
}

// restoreNode unpacks an archive for a node of the current version, but does not start the node.
func restoreNode(t *testing.T, release int, archive string) (n *node, r record) {
	n = newNode(t, release, "", unpack(t, archive))
	must(t, json.Unmarshal([]byte(harness.MustRead(t, filepath.Join(n.dir, recordFile))), &r))
	advanceMessages(t, filepath.Join(n.dir, dataDir), time.Since(r.Written))
	if release >= sinceCounts {
		adoptCounts(t, filepath.Join(n.dir, dataDir, countsFile))
	}
	return n, r
}

// checkPowerLoss starts a node with the marker that the release leaves behind when its machine loses power.
func checkPowerLoss(t *testing.T, release int, archive string) {
	n, r := restoreNode(t, release, archive)
	copyFile(t, filepath.Join(n.dir, markerCopy), filepath.Join(n.dir, dataDir, markerFile))
	n.start()
	n.checkGap(r)
}

// checkRestoredCopy starts a node with countsFile as the release wrote it, so that the file names another inode.
func checkRestoredCopy(t *testing.T, release int, archive string) {
	n, r := restoreNode(t, release, archive)
	copyFile(t, filepath.Join(unpack(t, archive), dataDir, countsFile), filepath.Join(n.dir, dataDir, countsFile))
	n.start()
	n.checkGap(r)
}

// checkGap checks that the history is still readable, but that an earlier position results in a gap.
func (n *node) checkGap(r record) {
	t := n.t
	for tenant, since := range r.Positions {
		c, ctx := n.dial(tenant, r), testkit.Context(t)
		must(t, c.Publish(ctx, "room", []byte("4")))
		page, err := c.History(ctx, "room", client.HistoryQuery{Since: &since})
		must(t, err)
		if !page.Gap {
			t.Errorf("%s: got no gap between %+v and %+v", tenant, since, page.Position)
		}
		page, err = c.History(ctx, "room", client.HistoryQuery{})
		must(t, err)
		if len(page.Publications) != 4 {
			t.Errorf("%s: got %d publications, want 4", tenant, len(page.Publications))
		}
	}
}

// wantOutput checks that the output of a command contains all of the texts.
func (n *node) wantOutput(command string, texts ...string) {
	n.t.Helper()
	output := n.run(strings.Fields(command)...)
	for _, text := range texts {
		if !strings.Contains(output, text) {
			n.t.Errorf("hawser %s: want %q in\n%s", command, text, output)
		}
	}
}

// checkRaftState checks the changes that the release made before and after a snapshot.
func (n *node) checkRaftState(r record) {
	testkit.Eventually(n.t, "the node has registered with the current release", func() bool {
		self, err := n.admin().Node(n.t.Context(), "n1")
		return err == nil && self.State == "active"
	})
	n.wantOutput("cluster status -o json", r.ClusterID)
	n.wantOutput("ring show", "demo/in-snapshot", "demo/in-log")
	n.wantOutput("node ls", " 150 ")
	if got := n.ticketKeys(); !slices.Equal(got, r.TicketKeys) {
		n.t.Errorf("got the ticket keys %v, want %v", got, r.TicketKeys)
	}
}

// fixedClock implements ports.Clock.
type fixedClock time.Time

func (c fixedClock) Now() time.Time { return time.Time(c) }

// checkSession checks the journal and the resume token. The token is opened as of the time when it
// was written, because it is valid for minutes.
func (n *node) checkSession(r record) {
	var got string
	if !testkit.Poll(func() bool { got = n.journalOf(r.Session); return got == "opened closed" }) {
		n.t.Errorf("the journal of the session is %q, want its opening and its end", got)
	}
	cfg := auth.ResumeConfig{Secret: harness.Secret}
	if n.release >= sinceTenants {
		cfg.Region = "east"
	}
	resumer, err := auth.NewResumer(cfg, fixedClock(r.Written))
	must(n.t, err)
	if claims, err := resumer.Open(r.ResumeToken); err != nil || claims.Session != r.Session ||
		claims.Tenant != "demo" || claims.Node != "n1" {
		n.t.Errorf("the resume token contains %+v, %v; want session %s of demo on n1", claims, err, r.Session)
	}
	if region, _ := auth.PeekResumeIssuer(r.ResumeToken); region != cfg.Region {
		n.t.Errorf("the resume token is from region %q, want %q", region, cfg.Region)
	}
}

// checkPlainNode checks that the node in plainDir keeps the resume secret that the release has generated.
func (n *node) checkPlainNode(r record) {
	c, reply := harness.ConnectRaw(n.t, n.startPlain(""), "")
	c.Goodbye()
	secret, err := resumesecret.Read(filepath.Join(n.dir, plainDir))
	must(n.t, err)
	for token, now := range map[string]time.Time{r.PlainToken: r.Written, reply.Connected.ResumeToken: time.Now()} {
		resumer, err := auth.NewResumer(auth.ResumeConfig{Secret: secret}, fixedClock(now))
		must(n.t, err)
		if _, err := resumer.Open(token); err != nil {
			n.t.Errorf("the generated secret does not open the resume token from %v: %v", now, err)
		}
	}
}

// checkSettings checks that the stored settings replace those of the file, and then adds the webhook to them.
func (n *node) checkSettings() {
	n.wantOutput("config show", "pattern: applied")
	n.apply(n.sharedConfig(true, "applied"))
}

// checkRevocation checks that the secret that the release has revoked cannot return.
func (n *node) checkRevocation() {
	file := n.writeSettings(withRevokedSecret(n.sharedConfig(true, "applied")))
	stdout, stderr, code := harness.Run(n.t, nil, "config", "apply", file, "--admin=http://"+n.Admin)
	if code == 0 || !strings.Contains(stderr, "revoked") {
		n.t.Errorf("applying a revoked secret: got exit code %d and %q, want a refusal", code, stdout+stderr)
	}
}

// checkWebhook checks that the webhook continues after the events that the release has delivered.
func (n *node) checkWebhook(r record) {
	c, reply := harness.ConnectRaw(n.t, n.Process, "")
	n.awaitEvent(reply.Connected.Session)
	c.Goodbye()
	if strings.Contains(n.events.String(), r.Session) || n.Log.Find(harness.WebhookBegins) != nil {
		n.t.Errorf("the webhook has lost its progress, and sent:\n%s", n.events)
	}
}

// checkHistory checks that a client's position is still valid, and that new publications follow the old ones.
func (n *node) checkHistory(tenant string, r record) {
	c, ctx, since := n.dial(tenant, r), testkit.Context(n.t), r.Positions[tenant]
	must(n.t, c.Publish(ctx, "room", []byte("4")))
	for want, query := range map[string]client.HistoryQuery{"1234": {}, "234": {Since: &since}} {
		page, err := c.History(ctx, "room", query)
		must(n.t, err)
		got := ""
		for _, p := range page.Publications {
			got += string(p.Data)
		}
		if got != want || page.Gap || page.Position.Incarnation != since.Incarnation {
			n.t.Errorf("%s: got %q at %+v with gap %v, want %q in the epoch of %+v",
				tenant, got, page.Position, page.Gap, want, since)
		}
	}
}

// checkTenant checks the tenant's limit, API key and state channel.
func (n *node) checkTenant(r record) {
	n.wantOutput("tenant show acme", "77")
	n.call(r.TenantKey, "update", `{"channel":"board","ops":[{"op":"increment","key":"count","data":1}]}`)
	var state struct {
		Entries []struct {
			Key  string
			Data any
		}
	}
	must(n.t, json.Unmarshal([]byte(n.call(r.TenantKey, "state", `{"channel":"board"}`)), &state))
	if got, want := fmt.Sprint(state.Entries), "[{card map[done:true title:Ship it]} {count 3}]"; got != want {
		n.t.Errorf("got the state %s, want %s", got, want)
	}
}
