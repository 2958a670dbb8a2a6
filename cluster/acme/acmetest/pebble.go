package acmetest

import (
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"
)

// Endless names the function that runs in a goroutine that Pebble never stops. Tests exclude
// that goroutine from their leak checks.
const Endless = "github.com/letsencrypt/pebble/v2/va.VAImpl.processTasks"

// The external account binding that a CA accepts.
const (
	EABKeyID = "test"
	EABKey   = "c2VjcmV0IG9mIHRoZSBleHRlcm5hbCBhY2NvdW50IGJpbmRpbmc"
)

// CA is a running Pebble server. It rejects names that end in ".invalid".
type CA struct {
	Directory   string         // directory URL
	ServerRoots *x509.CertPool // verifies the HTTPS certificate of the directory
	ServerFile  string         // the certificate in ServerRoots, as a PEM file
	IssuedRoots *x509.CertPool // verifies the certificates that the CA issues
	Store       *db.MemoryStore
	Handler     http.Handler // Pebble itself, for use in Intercept

	// Orders counts the requests to create an order.
	Orders atomic.Int64
	// Intercept, if set, is called for each request. If it returns true, Pebble does not
	// receive the request.
	Intercept atomic.Pointer[func(http.ResponseWriter, *http.Request) bool]

	target atomic.Pointer[string]
}

// Start starts a CA that stops when the test ends. The test must not be parallel, because
// Pebble reads its settings from the environment.
func Start(t *testing.T, requireEAB bool) *CA {
	t.Helper()
	t.Setenv("PEBBLE_VA_NOSLEEP", "1")
	t.Setenv("PEBBLE_WFE_NONCEREJECT", "0")
	t.Setenv("PEBBLE_AUTHZREUSE", "0")
	c := &CA{Store: db.NewMemoryStore(), ServerRoots: x509.NewCertPool(), IssuedRoots: x509.NewCertPool(), ServerFile: filepath.Join(t.TempDir(), "ca.crt")}
	check(t, c.Store.AddExternalAccountKeyByID(EABKeyID, EABKey))
	check(t, c.Store.AddBlockedDomain("invalid"))
	quiet, port := log.New(io.Discard, "", 0), c.startBalancer(t)
	issuer := ca.New(quiet, c.Store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {ValidityPeriod: 90 * 24 * 3600}})
	front := wfe.New(quiet, c.Store, va.New(quiet, port, port, false, startDNS(t), c.Store), issuer, []string{"ca.test"}, false, requireEAB, 0, 0)
	c.Handler = front.Handler()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if IsOrder(r) {
			c.Orders.Add(1)
		}
		if intercept := c.Intercept.Load(); intercept == nil || !(*intercept)(w, r) {
			c.Handler.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	c.Directory = server.URL + wfe.DirectoryPath
	c.ServerRoots.AddCert(server.Certificate())
	c.IssuedRoots.AddCert(issuer.GetRootCert(0).Cert)
	check(t, os.WriteFile(c.ServerFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	return c
}

// IsOrder reports whether r is a request to create an order.
func IsOrder(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "/order-plz") }

// SendChallengesTo selects the address that receives the CA's validation connections. If the
// address is empty, validation fails.
func (c *CA) SendChallengesTo(address string) { c.target.Store(&address) }

// startBalancer starts the TCP proxy that Pebble connects to, and returns its port.
func (c *CA) startBalancer(t *testing.T) int {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	c.SendChallengesTo("")
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() { forward(client, *c.target.Load()) })
		}
	})
	t.Cleanup(func() {
		l.Close()
		running.Wait()
	})
	return l.Addr().(*net.TCPAddr).Port
}

func forward(client net.Conn, address string) {
	defer client.Close()
	if address == "" {
		return
	}
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	var sending sync.WaitGroup
	sending.Go(func() {
		_, _ = io.Copy(server, client)
		server.Close()
	})
	_, _ = io.Copy(client, server)
	client.Close()
	sending.Wait()
}

// startDNS starts a DNS server that resolves every name to 127.0.0.1, and returns its address.
func startDNS(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	started := make(chan struct{})
	server := &dns.Server{Listener: l, NotifyStartedFunc: func() { close(started) }, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		if q := query.Question[0]; q.Qtype == dns.TypeA {
			reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.IPv4(127, 0, 0, 1)}}
		}
		_ = w.WriteMsg(reply)
	})}
	var running sync.WaitGroup
	running.Go(func() { _ = server.ActivateAndServe() })
	<-started
	t.Cleanup(func() {
		_ = server.Shutdown()
		running.Wait()
	})
	return l.Addr().String()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
