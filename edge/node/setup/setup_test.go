package setup

import (
	"crypto/tls"
	"errors"
	"io"
	"io/fs"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/authority"
	"hawser/edge/node/config"
	"hawser/proto/support/freeport"
	"hawser/proto/textfile"
	"hawser/tests/testkit"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got error %v, want one that mentions %q", err, want)
	}
}

// newMachine returns a machine whose listeners use free ports. Its program does not exist.
func newMachine(t *testing.T) *Machine {
	m, err := InDir(filepath.Join(t.TempDir(), "node"))
	must(t, err)
	m.Name, m.Address, m.Progress, m.Timeout, m.Program = "n1", "127.0.0.1", io.Discard, time.Minute, filepath.Join(m.ConfigDir, "absent")
	m.Settings = map[string]string{}
	for _, key := range []string{"edge.listen", "edge.balancer_listen", "admin.listen", "cluster.listen", "nats.listen", "nats.cluster_listen", "applications.listen"} {
		m.Settings[key] = "127.0.0.1:0"
	}
	return m
}

// prepare writes the files of a first node, and leaves the journal as a killed process would.
func prepare(t *testing.T, m *Machine) config.Config {
	t.Helper()
	j, err := m.openJournal()
	must(t, err)
	defer j.close()
	c, _, err := m.prepareFirstNode(j)
	must(t, err)
	return c
}

// readTree returns the files and directories below dir.
func readTree(t *testing.T, dir string) map[string]string {
	t.Helper()
	tree := map[string]string{}
	must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		text, _ := os.ReadFile(path) // a directory has no text
		tree[strings.TrimPrefix(path, dir)] = string(text)
		return err
	}))
	return tree
}

func TestChooseAddress(t *testing.T) {
	for devices, want := range map[string]string{
		"lo=127.0.0.1 eth0=10.0.0.1 eth0=fe80::1 eth0=fd00::1 docker0=172.17.0.1": "10.0.0.1",
		"eth0=203.0.113.7 eth1=10.0.0.1":                                          "10.0.0.1",
		"eth0=203.0.113.7 br-0123456789ab=172.18.0.1":                             "203.0.113.7",
		"eth0=2001:db8::1":               "2001:db8::1",
		"eth0=10.0.0.1 eth1=192.168.1.1": "several addresses: 10.0.0.1 (eth0), 192.168.1.1 (eth1); use --address",
		"lo=127.0.0.1":                   "no network address",
	} {
		var all []candidate
		for entry := range strings.FieldsSeq(devices) {
			device, ip, _ := strings.Cut(entry, "=")
			all = append(all, candidate{device, netip.MustParseAddr(ip)})
		}
		if got, err := chooseAddress(all); got != want {
			wantError(t, err, want)
		}
	}
}

func TestParseURL(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.0.1": "https://10.0.0.1:8090", "https://node-1:9000/": "https://node-1:9000", "[fd00::1]": "https://[fd00::1]:8090",
		"http://10.0.0.1:8090": "", "https://a/console": "", "hwj_j0_secret.suffix": "", "": "",
	} {
		if got, err := ParseURL(text); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestSettingsBehindNAT(t *testing.T) {
	c := config.Default()
	c.Edge.Listen, c.NATS.Listen = ":8080", "198.51.100.1:4222" // inherited from another machine
	got := machineSettings(c, "n2", "198.51.100.2", "/data")
	want := map[string]string{"node.id": "n2", "node.data_dir": "/data", "cluster.tls_dir": "/data/tls",
		"cluster.listen": ":8070", "cluster.advertise": "198.51.100.2:8070", "admin.listen": ":8090", "cluster.admin_url": "https://198.51.100.2:8090",
		"nats.cluster_listen": ":6222", "nats.listen": ":4222"}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestNewFiles(t *testing.T) {
	m := newMachine(t)
	m.Settings["cluster.zone"] = "rack \"7\" $a\\\n`b`"
	c := prepare(t, m)
	if warnings := c.Warnings(); len(warnings) > 0 || c.Cluster.Zone != m.Settings["cluster.zone"] {
		t.Errorf("got warnings %q and zone %q", warnings, c.Cluster.Zone)
	}
	for name := range readTree(t, m.ConfigDir) {
		if info, err := os.Stat(m.ConfigDir + name); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("other users have access to %s: %v, %v", name, info.Mode(), err)
		}
	}
	shared, err := config.Share(config.Sources{Base: config.Default(), File: m.configFile(), EnvFile: config.EnvFile(m.configFile())})
	must(t, err)
	if len(shared.Files) != 5 || shared.Settings["cluster.zone"] != "" || shared.Settings["node.id"] != "" {
		t.Errorf("a new node would receive %d files and the settings %v", len(shared.Files), shared.Settings)
	}
}

func TestFailedInitLeavesNothing(t *testing.T) {
	m := newMachine(t)
	_, err := Init(t.Context(), m, api.CreateToken{})
	if !errors.Is(err, fs.ErrNotExist) || exists(m.ConfigDir) {
		t.Errorf("got %v; want the node not to start, and its directory to be removed", err)
	}
}

func TestKilledRunIsUndone(t *testing.T) {
	m := newMachine(t)
	must(t, textfile.Replace(m.configFile(), []byte("auth: {allow_anonymous: true}\n")))
	must(t, textfile.Replace(config.EnvFile(m.configFile()), []byte("HAWSER_CLUSTER_ZONE=a")))
	must(t, textfile.Replace(filepath.Join(m.DataDir, "lost+found", "file"), nil))
	before := readTree(t, m.ConfigDir)
	if c := prepare(t, m); c.Cluster.Zone != "a" {
		t.Errorf("the earlier settings were lost")
	}
	j, err := m.openJournal()
	must(t, err)
	defer j.close()
	_, err = m.openJournal()
	wantError(t, err, "is running for")
	must(t, j.commit())
	if after := readTree(t, m.ConfigDir); !maps.Equal(after, before) {
		t.Errorf("got %v, want %v", after, before)
	}
}

// TestContact checks that a wrong clock and a wrong authority are found before the token is sent.
func TestContact(t *testing.T) {
	dir := authority.Dir(prepare(t, newMachine(t)).Cluster.TLSDir)
	ca, _, err := dir.Load()
	must(t, err)
	pair, err := textfile.KeyPair(dir.NodeCert(), dir.NodeKey())
	must(t, err)
	var offset atomic.Int64
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/livez" {
			t.Errorf("the server received a request for %s", r.URL.Path)
		}
		w.Header().Set("Date", time.Now().Add(time.Duration(offset.Load())).UTC().Format(http.TimeFormat))
	}))
	server.TLS, server.Config.ErrorLog = &tls.Config{Certificates: []tls.Certificate{pair}}, log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	pin := authority.PinOf(ca.Certificate())
	for _, c := range []struct {
		pin    authority.Pin
		offset time.Duration
		want   string
	}{
		{authority.Pin{1}, 0, "different certificate authority"},
		{pin, time.Hour, "behind the cluster's clock"},
		{pin, -time.Hour, "ahead of the cluster's clock"},
	} {
		offset.Store(int64(c.offset))
		m := newMachine(t)
		_, err := Join(t.Context(), m, Invitation{URL: server.URL, Token: authority.Token{Secret: "hwj_j0_secret", Pin: c.pin}})
		if wantError(t, err, c.want); exists(m.ConfigDir) {
			t.Errorf("%s: the directory was left behind", c.want)
		}
	}
}

func TestSlowResponseIsNoClockOffset(t *testing.T) {
	sent := time.Unix(1000, 999e6)
	for _, cluster := range []int64{995, 1000, 1060, 1065} {
		must(t, checkClock(sent, sent.Add(time.Minute), time.Unix(cluster, 0)))
	}
	wantError(t, checkClock(sent, sent, time.Unix(990, 0)), "10s ahead of")
}

// TestPortThatOpensLate simulates a member that is still starting its NATS server after a promotion.
func TestPortThatOpensLate(t *testing.T) {
	l, err := freeport.Hold("127.0.0.1")
	must(t, err)
	address := l.Addr().String()
	must(t, l.Close())
	checked := make(chan error, 1)
	go func() {
		checked <- checkOutbound(t.Context(), []api.EnrollmentMember{{ID: "n4", Up: true, NATSRoute: address}})
	}()
	select {
	case err := <-checked:
		t.Fatalf("the check ended before the port was open: %v", err)
	case <-time.After(2 * redialInterval):
	}
	l, err = net.Listen("tcp", address)
	must(t, err)
	defer l.Close()
	must(t, <-checked)
}

func TestOutboundPorts(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	open, closed := l.Addr().String(), testkit.RefusingAddress(t)
	err = checkOutbound(t.Context(), []api.EnrollmentMember{
		{ID: "n1", Up: true, AdminURL: "https://" + open, PeerAddr: open, NATSRoute: closed},
		{ID: "down", AdminURL: "https://" + closed, PeerAddr: closed},
	})
	if wantError(t, err, "cannot reach node n1 at "+closed+" (nats.cluster_listen): the connection was refused"); strings.Contains(err.Error(), "\n") {
		t.Errorf("more than one port was reported: %v", err)
	}
	if got := explainDial("10.0.0.1:8070", os.ErrDeadlineExceeded); !strings.Contains(got, "allow TCP port 8070") {
		t.Errorf("after a timeout: got %q", got)
	}
}
