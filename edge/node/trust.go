package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"net/http"

	"hawser/cluster/peer"
	"hawser/edge/node/config"
	"hawser/proto/textfile"
)

// This file has the TLS of a node's listeners, and of its calls to the admin
// endpoints of others: which certificate is shown, and which authorities are believed.
// Files may be replaced while the node runs. The package has no goroutines.

// adminTransport reaches the admin endpoints of other nodes: to join, to found
// a cluster together, and to forward a request to the leader. Beside the
// system's authorities it trusts those in cluster.tls_ca_file, so that the
// certificates of hawser cert serve for admin.listen as well, and it shows the
// node's own to servers that ask for one. The files are read for each connection, of which there
// are few: new ones need no restart.
func adminTransport(c config.Cluster) *http.Transport {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	if c.TLSCAFile == "" {
		return transport
	}
	show := func(asked *tls.CertificateRequestInfo) (*tls.Certificate, error) { return nodeCertificate(c, asked) }
	transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		roots, err := adminRoots(c.TLSCAFile)
		if err != nil {
			return nil, err
		}
		dialer := tls.Dialer{Config: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, GetClientCertificate: show}}
		return dialer.DialContext(ctx, network, address)
	}
	return transport
}

// nodeCertificate returns the node's certificate for a listener that takes it,
// else none: the request may have a token.
func nodeCertificate(c config.Cluster, asked *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	pair, err := textfile.KeyPair(c.TLSCertFile, c.TLSKeyFile)
	if err != nil || asked.SupportsCertificate(&pair) != nil {
		return new(tls.Certificate), nil
	}
	return &pair, nil
}

func adminRoots(caFile string) (*x509.CertPool, error) {
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool() // a machine without any authorities
	}
	if err := textfile.AddAuthorities(caFile, roots); err != nil {
		return nil, fmt.Errorf("cluster.tls_ca_file: %w", err)
	}
	return roots, nil
}

// callers are the authorities of clients of admin.listen.
type callers struct {
	people *x509.CertPool // admin.tls_client_ca_file
	nodes  *x509.CertPool // cluster.tls_ca_file
	all    *x509.CertPool // both, for the handshake
}

func readCallers(c config.Config) (*callers, error) {
	known := &callers{x509.NewCertPool(), x509.NewCertPool(), x509.NewCertPool()}
	if err := textfile.AddAuthorities(c.Admin.TLSClientCAFile, known.people, known.all); err != nil {
		return nil, fmt.Errorf("admin.tls_client_ca_file: %w", err)
	}
	if c.Cluster.TLSCAFile == "" {
		return known, nil // nodes of one machine
	}
	if err := textfile.AddAuthorities(c.Cluster.TLSCAFile, known.nodes, known.all); err != nil {
		return nil, fmt.Errorf("cluster.tls_ca_file: %w", err)
	}
	return known, nil
}

// check wants a certificate that names a node to be of the cluster's authority,
// and any other to be of the people's: an authority that signs for people could
// else sign for a node, and a node may vouch for any caller.
func (k *callers) check(s tls.ConnectionState) error {
	if len(s.PeerCertificates) == 0 {
		return nil // there are tokens
	}
	leaf, between := s.PeerCertificates[0], x509.NewCertPool()
	for _, c := range s.PeerCertificates[1:] {
		between.AddCert(c)
	}
	roots := k.people
	if peer.NamesNode(leaf) {
		roots = k.nodes
	}
	_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	return err
}

// adminTLS is the TLS of admin.listen. With admin.tls_client_ca_file clients are
// asked for a certificate, and need not have one. The authorities are read for
// each connection; while they cannot be, no client is asked, and tokens go on
// working. There are no session tickets, so that each connection shows a
// certificate that is still good.
func adminTLS(c config.Config, log *slog.Logger) (*tls.Config, error) {
	base, err := newTLS("admin", c.Admin.TLSCertFile, c.Admin.TLSKeyFile, log)
	if err != nil || c.Admin.TLSClientCAFile == "" {
		return base, err
	}
	if _, err := readCallers(c); err != nil {
		return nil, err
	}
	base.SessionTicketsDisabled = true
	asking := base.Clone()
	asking.ClientAuth = tls.VerifyClientCertIfGiven
	base.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		known, err := readCallers(c)
		if err != nil {
			return base, nil
		}
		own := asking.Clone()
		own.ClientCAs, own.VerifyConnection = known.all, known.check
		return own, nil
	}
	return base, nil
}
