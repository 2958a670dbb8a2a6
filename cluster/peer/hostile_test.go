package peer_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/peer"
	"hawser/cluster/peer/peertest"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// dialRaw opens a TCP connection to p without sending anything.
func dialRaw(t *testing.T, p *peer.Port) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", p.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(testkit.Patience))
	return c
}

// stillWorks verifies that a legitimate node can still probe the port.
func stillWorks(t *testing.T, from, to *peer.Port) {
	t.Helper()
	if _, _, err := from.Probe(t.Context(), "n2", to.Addr()); err != nil {
		t.Errorf("an honest node: %v", err)
	}
}

// garbage holds the first bytes sent by scanners, misdirected clients and nodes with a
// different TLS setting.
var garbage = map[string]string{
	"http":       "GET / HTTP/1.1\r\nHost: x\r\n\r\n",
	"ssh":        "SSH-2.0-scan\r\n",
	"tls":        "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
	"zeros":      strings.Repeat("\x00", 4096),
	"ones":       strings.Repeat("\xff", 4096),
	"no hello":   "\x00\x04\xff\xff\xff\xff",
	"empty":      "\x00\x00",
	"just bytes": "\x03\xffabc",
}

func TestGarbageCostsItself(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		a, b := open(t, "n1", files("n1")), open(t, "n2", files("n2"))
		for name, bytes := range garbage {
			c := dialRaw(t, b)
			io.WriteString(c, bytes)
			c.(*net.TCPConn).CloseWrite()
			if _, err := io.Copy(io.Discard, c); err != nil && !strings.Contains(err.Error(), "reset") {
				t.Errorf("%s: %v", name, err)
			}
		}
		testkit.Eventually(t, "all are turned away", func() bool { return refusals(b) == uint64(len(garbage)) })
		stillWorks(t, a, b)
	})
}

func refusals(p *peer.Port) (n uint64) {
	for _, k := range p.Stats().Refused {
		n += k
	}
	return n
}

// TestSlowloris verifies that a connection is closed if it does not complete the handshake
// in time.
func TestSlowloris(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		b := open(t, "n2", files("n2"), func(c *peer.Config) { c.HandshakeTimeout = 20 * time.Millisecond })
		c := dialRaw(t, b)
		io.WriteString(c, "\x00")
		io.Copy(io.Discard, c)
		eventuallyRefused(t, b, peer.RefusedTimeout, 1)
	})
}

// TestCrowd verifies that idle connections cannot lock out a node, no matter how many there
// are.
func TestCrowd(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		a := open(t, "n1", files("n1"))
		b := open(t, "n2", files("n2"), func(c *peer.Config) { c.MaxGreetings, c.HandshakeTimeout = 8, time.Hour })
		for range 50 {
			dialRaw(t, b)
		}
		eventuallyRefused(t, b, peer.RefusedCrowded, 42)
		stillWorks(t, a, b)
		testkit.Eventually(t, "the rest stays", func() bool { return b.Stats().Greetings <= 8 })
	})
}

func TestHelloRefused(t *testing.T) {
	b := open(t, "n2", nil)
	b.Layer(peer.Relay)
	good := clusterv1.PeerHello{ClusterId: peertest.Cluster, Node: "n1", Protocol: peer.Relay, To: "n2"}
	for want, change := range map[peer.Reason]func(*clusterv1.PeerHello){
		"":                   func(*clusterv1.PeerHello) {},
		peer.RefusedCluster:  func(h *clusterv1.PeerHello) { h.ClusterId = "other" },
		peer.RefusedHello:    func(h *clusterv1.PeerHello) { h.Node = "no/id" },
		peer.RefusedNode:     func(h *clusterv1.PeerHello) { h.To = "n3" },
		peer.RefusedProtocol: func(h *clusterv1.PeerHello) { h.Protocol = "gossip" },
	} {
		hello := proto.CloneOf(&good)
		change(hello)
		c := dialRaw(t, b)
		body, _ := proto.Marshal(hello)
		c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
		w := readWelcome(t, c)
		if w.Refused != string(want) || (want != "") != (w.Message != "") {
			t.Errorf("refused as %q with %q, want %q", w.Refused, w.Message, want)
		}
	}
}

func readWelcome(t *testing.T, r io.Reader) *clusterv1.PeerWelcome {
	t.Helper()
	head := make([]byte, 2)
	if _, err := io.ReadFull(r, head); err != nil {
		t.Fatalf("no welcome: %v", err)
	}
	body := make([]byte, binary.BigEndian.Uint16(head))
	if _, err := io.ReadFull(r, body); err != nil {
		t.Fatal(err)
	}
	w := new(clusterv1.PeerWelcome)
	if err := proto.Unmarshal(body, w); err != nil {
		t.Fatal(err)
	}
	return w
}

// TestCertificates verifies that each kind of unacceptable certificate is rejected.
func TestCertificates(t *testing.T) {
	ours, theirs := peertest.NewCA(t), peertest.NewCA(t)
	b := open(t, "n2", ours.Files(t, "n2"))
	b.Layer(peer.Relay)
	stranger := theirs.Files(t, "n1")
	expired := ours.Issue(t, peer.Identity{Cluster: peertest.Cluster, Node: "n1"}, "expired", -time.Minute)
	other := ours.Issue(t, peer.Identity{Cluster: "other", Node: "n1"}, "other", time.Hour)
	for _, c := range []struct {
		name  string
		files *peer.Files
		alpn  string
		want  peer.Reason
	}{
		{"none", nil, "hawser-relay/1", peer.RefusedTLS},
		{"of another CA", stranger, "hawser-relay/1", peer.RefusedTLS},
		{"expired", expired, "hawser-relay/1", peer.RefusedTLS},
		{"of another cluster", other, "hawser-relay/1", peer.RefusedCluster},
		{"unknown protocol", ours.Files(t, "n3"), "hawser-gossip/1", peer.RefusedTLS},
		{"no protocol", ours.Files(t, "n4"), "", peer.RefusedProtocol},
	} {
		before := b.Stats().Refused[c.want]
		conn := tls.Client(dialRaw(t, b), clientTLS(t, c.files, c.alpn))
		if conn.Handshake() == nil {
			io.Copy(io.Discard, conn)
		}
		conn.Close()
		if !testkit.Poll(func() bool { return b.Stats().Refused[c.want] == before+1 }) {
			t.Errorf("%s: refused %v, want one more as %s", c.name, b.Stats().Refused, c.want)
		}
	}
	stillWorks(t, open(t, "n1", ours.Files(t, "n1")), b)
}

// clientTLS returns a configuration that presents the given certificate and accepts any
// server certificate.
func clientTLS(t *testing.T, files *peer.Files, alpn string) *tls.Config {
	t.Helper()
	c := &tls.Config{InsecureSkipVerify: true}
	if alpn != "" {
		c.NextProtos = []string{alpn}
	}
	if files != nil {
		pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		if err != nil {
			t.Fatal(err)
		}
		// Like an attacker, present the certificate regardless of which CAs the server
		// accepts.
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return c
}

// TestDialerChecksTheServer verifies that a node connects only to the node that it intended
// to reach.
func TestDialerChecksTheServer(t *testing.T) {
	ours, theirs := peertest.NewCA(t), peertest.NewCA(t)
	a := open(t, "n1", ours.Files(t, "n1"))
	relay := a.Layer(peer.Relay)
	stranger := open(t, "n2", theirs.Files(t, "n2"))
	if _, err := relay.Dial("n2", stranger.Addr(), testkit.Patience); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("a stranger: got %v", err)
	}
	if _, err := relay.Dial("n2", open(t, "n3", ours.Files(t, "n3")).Addr(), testkit.Patience); err == nil || !strings.Contains(err.Error(), "hawser://test/n3") {
		t.Errorf("another node: got %v", err)
	}
	if _, err := relay.Dial("n4", open(t, "n4", nil).Addr(), testkit.Patience); err == nil || !strings.Contains(err.Error(), "TLS") {
		t.Errorf("a node in plaintext: got %v", err)
	}
	if _, err := open(t, "n5", nil).Layer(peer.Relay).Dial("n1", a.Addr(), testkit.Patience); err == nil {
		t.Error("a node in plaintext came in")
	}
}

// TestReload verifies that the certificate and then the CA can be replaced while the node
// is running.
func TestReload(t *testing.T) {
	first, second := peertest.NewCA(t), peertest.NewCA(t)
	clock := newClock()
	files := first.Files(t, "n2")
	files.CA += ".n2" // a separate copy, as on a real machine
	replace(t, files.CA, read(t, first.File))
	b := peertest.Open(t, peertest.Config("n2", files), peer.Deps{Now: clock.now})
	before := b.CertificateExpiry()
	old := open(t, "n1", first.Files(t, "n1"))
	stillWorks(t, old, b)

	// Trust both CAs and use a certificate from the second. Nodes of both CAs can then
	// connect.
	next := second.Issue(t, peer.Identity{Cluster: peertest.Cluster, Node: "n2"}, "n2", 30*time.Minute)
	replace(t, files.CA, bytes.Join([][]byte{read(t, first.File), read(t, second.File)}, nil))
	replace(t, files.Cert, read(t, next.Cert)) // the key is not replaced yet, so the files do not match
	clock.advance(2 * time.Second)
	if got := b.CertificateExpiry(); !got.Equal(before) {
		t.Errorf("half a replacement is in use: good until %v", got)
	}
	replace(t, files.Key, read(t, next.Key))
	clock.advance(2 * time.Second)
	if got := b.CertificateExpiry(); got.Equal(before) {
		t.Error("the new certificate is not in use")
	}
	// The existing connection stays open. n3 and n2 both trust the second CA, so n3 can
	// connect.
	stillWorks(t, old, b)
	stillWorks(t, open(t, "n3", second.Files(t, "n3")), b)
	if _, _, err := open(t, "n4", first.Files(t, "n4")).Probe(t.Context(), "n2", b.Addr()); err == nil {
		t.Error("n4 does not know the second CA, and took a certificate of it")
	}
}

func read(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// replace writes a file and ensures that its modification time changes, even on a file
// system with coarse timestamps.
func replace(t *testing.T, name string, b []byte) {
	t.Helper()
	if err := os.WriteFile(name, b, 0o600); err != nil {
		t.Fatal(err)
	}
	at := time.Now().Add(time.Minute)
	if err := os.Chtimes(name, at, at); err != nil {
		t.Fatal(err)
	}
}

func TestOpenRefusesBadFiles(t *testing.T) {
	ca := peertest.NewCA(t)
	good := ca.Files(t, "n1")
	for want, files := range map[string]peer.Files{
		"does not contain a PEM certificate": {CA: good.Key, Cert: good.Cert, Key: good.Key},
		"no such file":                       {CA: good.CA, Cert: good.Cert + "x", Key: good.Key},
		"this node is":                       *ca.Files(t, "n2"),
		"URI SAN":                            {CA: good.CA, Cert: ca.File, Key: strings.TrimSuffix(ca.File, ".crt") + ".key"},
	} {
		if p, err := peer.Open(peertest.Config("n1", &files), peer.Deps{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, %v: want an error with %q", p, err, want)
		}
	}
}

func TestIssue(t *testing.T) {
	now := time.Now()
	ca, err := peer.NewCA("fleet", now, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Pair()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	cert, key, err := pair.WriteFiles(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := pair.WriteFiles(dir, "ca"); err == nil {
		t.Error("a CA was overwritten")
	}
	loaded, err := peer.LoadCA(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	node, err := loaded.IssueNode(peer.Identity{Cluster: "c", Node: "n1"}, []string{"n1.example.org", "10.0.0.1"}, now, 48*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	leaf := parse(t, node)
	if leaf.URIs[0].String() != "hawser://c/n1" || leaf.VerifyHostname("n1.example.org") != nil || leaf.VerifyHostname("10.0.0.1") != nil {
		t.Errorf("names: %v %v %v", leaf.URIs, leaf.DNSNames, leaf.IPAddresses)
	}
	if leaf.NotAfter.After(now.Add(time.Hour)) {
		t.Errorf("good until %v: want not longer than the CA", leaf.NotAfter)
	}
	for name, f := range map[string]func() error{
		"bad id": func() error {
			_, err := ca.IssueNode(peer.Identity{Cluster: "c", Node: "a b"}, nil, now, time.Hour)
			return err
		},
		"CA too old": func() error {
			_, err := ca.IssueNode(peer.Identity{Cluster: "c", Node: "n"}, nil, now.Add(2*time.Hour), time.Hour)
			return err
		},
		"swapped": func() error { _, err := peer.LoadCA(key, cert); return err },
		"missing": func() error { _, err := peer.LoadCA(cert+"x", key); return err },
	} {
		if f() == nil {
			t.Errorf("%s: want an error", name)
		}
	}
}

func parse(t *testing.T, p peer.Pair) *x509.Certificate {
	t.Helper()
	pair, err := tls.X509KeyPair(p.Cert, p.Key)
	if err != nil {
		t.Fatal(err)
	}
	return pair.Leaf
}
