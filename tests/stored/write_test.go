//go:build slow

package stored

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/peer/peertest"
	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// writeArchive has a release write the data that TestDataDirectories expects.
func writeArchive(t *testing.T, release int, archive string) {
	_, binary := harness.Releases[release].Build(t)
	n, r := newNode(t, release, binary, t.TempDir()), record{Positions: map[string]client.Position{}}
	if release >= sinceWebhooks {
		n.writeTicketKeys(&r)
	}
	if release >= sincePowerLoss {
		n.writePowerLoss()
	}
	n.start()
	n.run("ring", "pin", "demo", "in-snapshot", "n1")
	_, err := n.admin().MakeSnapshot(t.Context())
	must(t, err)
	n.run("ring", "pin", "demo", "in-log", "n1")
	n.run("node", "weight", "n1", "150")
	cluster, err := n.admin().Cluster(t.Context())
	must(t, err)
	r.ClusterID = cluster.ClusterID

	n.writeHistory("demo", &r)
	if release >= sinceTenants {
		n.writeTenant(&r)
		n.writeRegionLink()
	}
	n.writeSession(&r)
	settings := n.sharedConfig(false, "applied") // the receiver's address will not be valid later
	if release >= sinceRevocations {
		n.apply(withRevokedSecret(settings))
		n.apply(settings, "--revoke")
	} else if release >= sinceSettings {
		n.apply(settings)
	}
	if release >= sinceTenants {
		n.run("backup", filepath.Join(n.dir, backupFile))
	}
	if release >= sincePowerLoss {
		copyFile(t, filepath.Join(n.dir, dataDir, markerFile), filepath.Join(n.dir, markerCopy))
	}
	n.Stop()
	if release >= sinceCounts {
		n.writePlainNode(&r)
	}

	r.Written = time.Now()
	text, err := json.MarshalIndent(r, "", "  ")
	must(t, err)
	must(t, os.WriteFile(filepath.Join(n.dir, recordFile), text, 0o600))
	pack(t, n.dir, archive)
}

// writeTicketKeys runs the node with TLS until it has stored ticket keys.
func (n *node) writeTicketKeys(r *record) {
	files := peertest.NewCA(n.t).Files(n.t, "edge")
	n.start("--edge.tls_tickets=cluster", "--edge.tls_cert_file="+files.Cert, "--edge.tls_key_file="+files.Key)
	testkit.Eventually(n.t, "the node has ticket keys", func() bool {
		r.TicketKeys = n.ticketKeys()
		return len(r.TicketKeys) > 0
	})
	testkit.Eventually(n.t, "the webhook has started", func() bool {
		return strings.Contains(n.Log.String(), `"webhook":"app"`)
	})
	n.Stop()
}

// writePowerLoss makes the node record a power loss in the metadata of its streams. A copy of a killed node's
// data directory counts as one.
func (n *node) writePowerLoss() {
	n.start()
	must(n.t, n.dial("demo", record{}).Publish(testkit.Context(n.t), "other", []byte("0")))
	n.Kill()
	data, killed := filepath.Join(n.dir, dataDir), filepath.Join(n.t.TempDir(), dataDir)
	must(n.t, os.Rename(data, killed))
	must(n.t, os.CopyFS(data, os.DirFS(killed)))
	n.start()
	must(n.t, n.dial("demo", record{}).Publish(testkit.Context(n.t), "other", []byte("0")))
	testkit.Eventually(n.t, "the node reports the power loss", func() bool {
		log := n.Log.String()
		return strings.Contains(log, "through a power loss") ||
			strings.Contains(log, "a power loss may have taken") // as logged by release 0.6.0
	})
	n.Stop()
}

// writePlainNode runs a node that generates its resume secret.
func (n *node) writePlainNode(r *record) {
	p := n.startPlain("")
	c, reply := harness.ConnectRaw(n.t, p, "")
	r.PlainToken = reply.Connected.ResumeToken
	c.Goodbye()
	p.Stop()
	if n.release != withToleratedSettings {
		return
	}
	// The release tolerates a placeholder if the node's identity says that 0.6.0 has run it last.
	identity := filepath.Join(n.dir, plainDir, "node.json")
	earlier := strings.Replace(harness.MustRead(n.t, identity), `"checked_set":6`, `"checked_set":5`, 1)
	must(n.t, os.WriteFile(identity, []byte(earlier), 0o600))
	n.startPlain(`pusher: {apps: [{id: shop, key: shop-key, secret: "${APP_SECRET}"}]}`).Stop()
	_, err := os.Stat(filepath.Join(n.dir, plainDir, "tolerated-settings"))
	must(n.t, err)
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	must(t, os.WriteFile(to, []byte(harness.MustRead(t, from)), 0o600))
}

// ticketKeys returns the ID and the encrypted value of each ticket key in the cluster state.
func (n *node) ticketKeys() (all []string) {
	update, err := n.admin().RingUpdate(n.t.Context(), 0, 0)
	must(n.t, err)
	for _, k := range update.GetState().GetTicketKeys().GetKeys() {
		all = append(all, fmt.Sprintf("%s %x", k.GetId(), k.GetWrapped()))
	}
	return all
}

// writeHistory publishes the numbers 1 to 3.
func (n *node) writeHistory(tenant string, r *record) {
	c, ctx := n.dial(tenant, *r), testkit.Context(n.t)
	must(n.t, c.Publish(ctx, "room", []byte("1")))
	page, err := c.History(ctx, "room", client.HistoryQuery{})
	must(n.t, err)
	r.Positions[tenant] = page.Position
	must(n.t, c.Publish(ctx, "room", []byte("2")))
	must(n.t, c.Publish(ctx, "room", []byte("3")))
	must(n.t, c.Close(ctx))
}

// writeSession opens and closes a session, and waits until the journal and the webhook have both events.
func (n *node) writeSession(r *record) {
	c, reply := harness.ConnectRaw(n.t, n.Process, "")
	r.Session, r.ResumeToken = reply.Connected.Session, reply.Connected.ResumeToken
	c.Goodbye()
	testkit.Eventually(n.t, "the journal has the session", func() bool {
		return n.journalOf(r.Session) == "opened closed"
	})
	if n.release >= sinceWebhooks {
		testkit.Eventually(n.t, "the webhook has the session", func() bool {
			return strings.Count(n.events.String(), r.Session) >= 2
		})
	}
}

// journalOf returns the events of a session.
func (n *node) journalOf(session string) string {
	autopsy, err := n.admin().Autopsy(n.t.Context(), "demo", session)
	if err != nil {
		return err.Error()
	}
	var events []string
	for _, e := range autopsy.Entries {
		events = append(events, e.Event)
	}
	return strings.Join(events, " ")
}

// writeTenant registers the tenant acme, and gives it a history and a state channel.
func (n *node) writeTenant(r *record) {
	var added struct {
		Secret string `json:"signing_secret"`
		Key    string `json:"api_key"`
	}
	must(n.t, json.Unmarshal([]byte(n.run("tenant", "add", "acme", "--max-connections=77", "-o", "json")), &added))
	r.TenantKey, r.TenantSigns = added.Key, added.Secret
	for _, ops := range []string{
		`{"op":"set","key":"card","data":{"title":"Ship it"}},{"op":"set","key":"gone","data":1}`,
		`{"op":"patch","key":"card","data":{"done":true}},{"op":"delete","key":"gone"},{"op":"set","key":"count","data":2}`,
	} {
		n.call(r.TenantKey, "update", `{"channel":"board","ops":[`+ops+`]}`)
	}
	n.writeHistory("acme", r)
}

// writeRegionLink links a region that accepts no connections, so that the node never dials it.
func (n *node) writeRegionLink() {
	west := harness.Start(n.t, harness.Setup{
		Binary: n.binary,
		Args:   []string{"--region.name=west", "--region.secret=" + harness.Secret + "west"},
	})
	invitation, err := n.admin().InviteRegion(n.t.Context(), api.InviteRegion{})
	must(n.t, err)
	_, err = adminOf(n.t, west).LinkRegion(n.t.Context(), api.LinkRegion{URL: invitation.URL, Token: invitation.Token})
	must(n.t, err)
	west.Stop()
}
