//go:build slow

package machines

import (
	"bytes"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
)

// awaitWell waits until hawser doctor reports no problems.
func (c *cluster) awaitWell(t *testing.T) {
	t.Helper()
	eventually(t, "hawser doctor says that all is well", func() bool { return c.command("doctor").Run() == nil })
}

// secrets follows the documented procedures for rotating secrets, tokens and certificates.
// The new values must take effect without a restart, and no client may notice.
func secrets(t *testing.T, c *cluster, w *crowd) {
	var token struct{ Token, Config string }
	err := json.Unmarshal([]byte(run(t, c.hawser, "token", "admin", "ops-2", "--role", "admin", "-o", "json")), &token)
	if err != nil {
		t.Fatal(err)
	}
	works := func(m *machine) bool {
		command := exec.Command(c.hawser, "node", "ls", "--admin", "https://"+m.address()+":8090",
			"--ca", c.file("pki/ca.crt"))
		command.Env = append(os.Environ(), "HAWSER_ADMIN_TOKEN="+token.Token)
		return command.Run() == nil
	}
	for _, m := range c.members {
		m.on(t, fmt.Sprintf("sed -i 's/^HAWSER_ADMIN_TOKENS=.*/&,%s/' /etc/hawser/node.env && systemctl reload hawser",
			token.Config))
	}
	for _, m := range c.members { // a node forwards the request to the leader, which must know the token too
		eventually(t, m.id()+" knows the new token", func() bool { return works(m) })
	}
	for _, m := range c.members {
		m.on(t, fmt.Sprintf("sed -i 's/,%s//' /etc/hawser/node.env && systemctl reload hawser", token.Config))
		eventually(t, m.id()+" refuses the token that was taken away", func() bool { return !works(m) })
	}

	m := c.members[0]
	fresh := filepath.Join(c.dir, "fresh")
	run(t, "sh", "-euc", `mkdir -p "$1" && cp "$2"/ca.* "$1"`, "sh", fresh, c.file("pki"))
	run(t, c.hawser, "cert", "node", fresh, m.id(), "--host", m.address())
	m.put(t, filepath.Join(fresh, m.id()+".crt"), "/etc/hawser/tls/node.crt", "644")
	m.put(t, filepath.Join(fresh, m.id()+".key"), "/etc/hawser/tls/node.key", "640")
	pair, err := tls.LoadX509KeyPair(filepath.Join(fresh, m.id()+".crt"), filepath.Join(fresh, m.id()+".key"))
	if err != nil {
		t.Fatal(err)
	}
	// The node loads the files during its next handshake, which may not happen in an idle cluster.
	eventually(t, m.id()+" presents the new certificate", func() bool { return m.presents(t, pair) })
	eventually(t, m.id()+" logs the change", func() bool {
		return m.command(
			"journalctl --no-pager -o cat -u hawser -n 20 | grep -q 'peer certificate reloaded'",
		).Run() == nil
	})
	c.awaitWell(t)
	if n := w.cut(); n > 0 {
		t.Errorf("%d clients lost their connection, want none", n)
	}
}

// presents reports whether the machine's peer port presents the certificate of pair.
func (m *machine) presents(t *testing.T, pair tls.Certificate) bool {
	dialer := tls.Dialer{Config: &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}}
	conn, err := dialer.DialContext(bounded(t), "tcp", m.address()+":8070")
	if err != nil {
		return false
	}
	defer conn.Close()
	return bytes.Equal(conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Raw, pair.Certificate[0])
}

// cloudInit adds a machine with deploy/cloud-init/user-data.yml and then removes it.
func cloudInit(t *testing.T, c *cluster, _ *crowd) {
	m := newMachine(t, c.dir, 7)
	c.all = append(c.all, m)
	m.start(t)
	m.await(t)
	m.applyUserData(t, c.userData(t, m))
	c.members = append(c.members, m)
	c.awaitGreen(t)
	t.Logf("%s is in the cluster %v after it was switched on", m.id(), time.Since(m.booting).Round(10*time.Millisecond))
	c.admin(t, "node", "drain", m.id(), "--wait")
	c.admin(t, "node", "remove", m.id())
	c.forget(m)
	eventually(t, "one node may fail again", func() bool { return c.spare() == 1 })
}

// userData returns the cloud-init file for a new machine, filled in according to the file's
// header comment.
func (c *cluster) userData(t *testing.T, m *machine) []byte {
	t.Helper()
	pack := exec.Command(c.deploy("pack.sh"), runtime.GOARCH)
	pack.Env = append(os.Environ(), "OUT="+c.dir, "BINARY="+c.hawser)
	finish(t, pack)
	archive := "hawser-linux-" + runtime.GOARCH + ".tar.gz"
	listener, err := net.Listen("tcp", operator+":0")
	if err != nil {
		t.Fatal(err)
	}
	files := &http.Server{Handler: http.FileServer(http.Dir(c.dir)), ReadHeaderTimeout: patience}
	served := make(chan error, 1)
	go func() { served <- files.Serve(listener) }() // waited for below
	t.Cleanup(func() { _ = files.Close(); <-served })

	var token struct{ Secret string }
	if err := json.Unmarshal([]byte(c.admin(t, "token", "join", "-o", "json")), &token); err != nil {
		t.Fatal(err)
	}
	run(t, c.hawser, "cert", "node", c.file("pki"), m.id(), "--host", m.address())
	encoded := func(name string) string {
		text, err := os.ReadFile(c.file("pki/" + name))
		if err != nil {
			t.Fatal(err)
		}
		return base64.StdEncoding.EncodeToString(text)
	}
	env, err := os.ReadFile(c.file("node-3.env"))
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]string{
		"share":            "$share",
		"ARCHIVE_URL":      "http://" + listener.Addr().String() + "/" + archive,
		"ARCHIVE_SHA256":   strings.Fields(run(t, "sha256sum", filepath.Join(c.dir, archive)))[0],
		"NODE_ID":          m.id(),
		"ADDRESS":          m.address(),
		"ZONE":             "a",
		"PUBLIC_URL":       "ws://" + m.address() + ":8080",
		"ORIGINS":          "https://app.example.org",
		"JOIN":             c.urls("https://", ":8090"),
		"ROUTES":           c.urls("nats://", ":6222"),
		"BOOTSTRAP_EXPECT": "0",
		"JOIN_TOKEN":       token.Secret,
		"ADMIN_TOKENS":     regexp.MustCompile(`(?m)^HAWSER_ADMIN_TOKENS=(.*)$`).FindStringSubmatch(string(env))[1],
		"HMAC_SECRET":      c.secret(t, "hmac"),
		"RESUME_SECRET":    c.secret(t, "resume"),
		"NATS_SECRET":      c.secret(t, "nats"),
		"CA_CRT":           encoded("ca.crt"),
		"NODE_CRT":         encoded(m.id() + ".crt"),
		"NODE_KEY":         encoded(m.id() + ".key"),
	}
	template, err := os.ReadFile(c.deploy("cloud-init/user-data.yml"))
	if err != nil {
		t.Fatal(err)
	}
	// Same effect as envsubst.
	return []byte(os.Expand(string(template), func(name string) string { return values[name] }))
}

// applyUserData simulates the first boot with cloud-init. Like cloud-init, it writes files,
// then creates users, and then runs commands.
func (m *machine) applyUserData(t *testing.T, text []byte) {
	t.Helper()
	var data struct {
		Users      []yaml.Node
		WriteFiles []struct{ Path, Permissions, Encoding, Content string } `yaml:"write_files"`
		Runcmd     [][]string
	}
	if err := yaml.Unmarshal(text, &data); err != nil {
		t.Fatal(err)
	}
	for _, f := range data.WriteFiles {
		decode := "cat"
		if f.Encoding == "b64" {
			decode = "base64 --decode"
		}
		command := m.command(fmt.Sprintf("mkdir -p %s && %s >%s && chmod %s %[3]s",
			path.Dir(f.Path), decode, f.Path, f.Permissions))
		command.Stdin = strings.NewReader(f.Content)
		finish(t, command)
	}
	for _, u := range data.Users {
		var user struct{ Name, Homedir, Shell string }
		if u.Kind == yaml.MappingNode {
			if err := u.Decode(&user); err != nil {
				t.Fatal(err)
			}
			m.on(t, fmt.Sprintf("useradd --system --no-create-home --home-dir %s --shell %s %s",
				user.Homedir, user.Shell, user.Name))
		}
	}
	for _, words := range data.Runcmd {
		quoted := make([]string, len(words))
		for i, word := range words {
			quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		m.on(t, strings.Join(quoted, " "))
	}
}

// lostForGood follows the runbook's procedure for a lost quorum when machines do not
// return. The last machine continues alone, and new machines join it.
func lostForGood(t *testing.T, c *cluster, w *crowd) {
	last, lost := c.members[0], slices.Clone(c.members[1:])
	for _, m := range lost {
		w.awaitNews(t) // ensures that the last machine has every acknowledged publication
		m.cutPower(t)
		c.forget(m)
	}
	began := time.Now()
	last.on(t, `systemctl stop hawser
		cp -a /var/lib/hawser/raft /var/lib/hawser/raft.before
		runuser -u hawser -- hawser raft inspect /var/lib/hawser
		runuser -u hawser -- hawser raft recover /var/lib/hawser --yes && systemctl start hawser`)
	c.leader(t)
	for _, m := range lost {
		c.admin(t, "node", "down", m.id(), "--reason", "lost")
		c.admin(t, "node", "remove", m.id(), "--abandon")
	}
	c.awaitGreen(t)
	t.Logf("%s goes on alone %v after the others were lost; every client has the news after %v more", last.id(),
		time.Since(began).Round(10*time.Millisecond), w.awaitNews(t).Round(10*time.Millisecond))
	for n := range lost {
		c.join(t, 8+n)
	}
	c.awaitGreen(t)
	eventually(t, "one node may fail again", func() bool { return c.spare() == 1 })
	t.Logf("one node may fail again %v after the others were lost", time.Since(began).Round(10*time.Millisecond))
}
