package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"hawser/proto/support/conditions"
	"hawser/proto/textfile"
)

// recheck is how old the last look at the files may be when a node connects.
const recheck = time.Second

// vault holds this node's certificate and the CAs of the others, and reads
// them again when their files have changed.
type vault struct {
	// Immutable after newVault.
	files Files
	want  Identity // the identity that the certificate must have
	now   func() time.Time
	log   *conditions.Log
	stale *conditions.Condition

	mu     sync.Mutex
	looked time.Time    // guarded by mu
	seen   [3]time.Time // guarded by mu; modification times at the last reading
	held   *material    // guarded by mu; what it points to is immutable
}

// material is one reading of the files.
type material struct {
	pair  tls.Certificate
	roots *x509.CertPool
}

func newVault(f Files, want Identity, now func() time.Time, log *conditions.Log) (*vault, error) {
	v := &vault{files: f, want: want, now: now, log: log, looked: now(),
		stale: log.New(conditions.Kind{Began: "peer certificate was not reloaded: the old one stays in use", Level: slog.LevelError, Grace: conditions.DefaultGrace})}
	var err error
	if v.seen, err = f.modified(); err == nil {
		v.held, err = f.read(want)
	}
	if err != nil {
		return nil, fmt.Errorf("peer: %w", err)
	}
	return v, nil
}

// get returns what is to be used for the next connection. Files that cannot be
// used leave what there was: half a replacement is on disk for a moment.
func (v *vault) get() *material {
	v.mu.Lock()
	defer v.mu.Unlock()
	now := v.now()
	if now.Sub(v.looked) < recheck {
		return v.held
	}
	v.looked = now
	times, err := v.files.modified()
	if err == nil && times == v.seen {
		v.stale.Report(nil)
		return v.held
	}
	var fresh *material
	if err == nil {
		fresh, err = v.files.read(v.want)
	}
	if err != nil {
		v.stale.Report(err)
		return v.held
	}
	v.stale.Report(nil)
	v.held, v.seen = fresh, times
	v.log.Info("peer certificate reloaded", "until", fresh.pair.Leaf.NotAfter)
	return v.held
}

// modified are the files' times, in the order of the struct.
func (f Files) modified() (times [3]time.Time, err error) {
	for i, name := range []string{f.CA, f.Cert, f.Key} {
		info, err := os.Stat(name)
		if err != nil {
			return times, err
		}
		times[i] = info.ModTime()
	}
	return times, nil
}

// read reads the files and checks that the certificate is want's.
func (f Files) read(want Identity) (*material, error) {
	text, err := textfile.Read(f.CA)
	if err != nil {
		return nil, err
	}
	m := &material{roots: x509.NewCertPool()}
	if !m.roots.AppendCertsFromPEM([]byte(text)) {
		return nil, fmt.Errorf("%s: no certificate in PEM", f.CA)
	}
	if m.pair, err = textfile.KeyPair(f.Cert, f.Key); err != nil {
		return nil, fmt.Errorf("%s, %s: %w", f.Cert, f.Key, err)
	}
	got, err := identityOf(m.pair.Leaf)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Cert, err)
	}
	if got != want {
		return nil, fmt.Errorf("%s is for %v: this node is %v", f.Cert, got, want)
	}
	return m, nil
}

// server is for a connection that was accepted. Tickets are off: a node that
// comes back must show its certificate, which may have run out.
func (v *vault) server() *tls.Config {
	m := v.get()
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: alpns(), Time: v.now, SessionTicketsDisabled: true,
		Certificates: []tls.Certificate{m.pair}, ClientCAs: m.roots, ClientAuth: tls.RequireAndVerifyClientCert,
	}
}

// client is for a connection to node.
func (v *vault) client(node, protocol string) *tls.Config {
	m := v.get()
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{alpn(protocol)}, Time: v.now,
		Certificates: []tls.Certificate{m.pair},
		// crypto/tls would check a host name; what counts is the node, whatever
		// its address. VerifyConnection checks the chain and that.
		InsecureSkipVerify: true,
		VerifyConnection:   func(s tls.ConnectionState) error { return v.verify(m, s, node) },
	}
}

// verify is crypto/tls' own check of a server, with the node in place of the
// host name.
func (v *vault) verify(m *material, s tls.ConnectionState, node string) error {
	if len(s.PeerCertificates) == 0 {
		return errors.New("the server showed no certificate")
	}
	chain := x509.NewCertPool()
	for _, c := range s.PeerCertificates[1:] {
		chain.AddCert(c)
	}
	leaf := s.PeerCertificates[0]
	_, err := leaf.Verify(x509.VerifyOptions{Roots: m.roots, Intermediates: chain, CurrentTime: v.now(),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}})
	if err != nil {
		return err
	}
	got, err := identityOf(leaf)
	if err != nil {
		return err
	}
	if want := (Identity{v.want.Cluster, node}); got != want {
		return fmt.Errorf("it is %v: want %v", got, want)
	}
	return nil
}
