package bench

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"os"

	"github.com/spf13/cobra"

	"hawser/proto/textfile"
	"hawser/sim/testbed"
)

// tlsOptions holds the TLS settings of the clients and of the servers that the command starts.
type tlsOptions struct {
	enabled     bool
	keyExchange string
	caFile      string // roots that the clients trust; if empty, the system's roots are used

	certFile, keyFile string // set by createCertificate
}

var keyExchanges = map[string]tls.CurveID{"x25519": tls.X25519, "x25519mlkem768": tls.X25519MLKEM768}

func (o *tlsOptions) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&o.enabled, "tls", false, "use TLS 1.3 with a temporary P-256 certificate on every server that the command starts")
	f.StringVar(&o.keyExchange, "key-exchange", "x25519", "TLS key exchange: x25519, or x25519mlkem768 as in current browsers")
	f.StringVar(&o.caFile, "ca-file", "", "PEM file with the root certificates for a wss:// URL; if empty, the system's roots are used")
}

func (o tlsOptions) validate() error {
	if _, ok := keyExchanges[o.keyExchange]; !ok && o.keyExchange != "" {
		return fmt.Errorf("--key-exchange %q: must be x25519 or x25519mlkem768", o.keyExchange)
	}
	return nil
}

// scheme returns the URL scheme of the servers that the command starts.
func (o tlsOptions) scheme() string {
	if o.enabled {
		return "wss"
	}
	return "ws"
}

// clientConfig returns the TLS configuration for the given URL, or nil if the URL does not use
// TLS. The configuration has no session cache, so every connection performs a full handshake.
func (o tlsOptions) clientConfig(u *url.URL) (*tls.Config, error) {
	if u.Scheme != "wss" {
		return nil, nil
	}
	c := &tls.Config{ServerName: u.Hostname(), MinVersion: tls.VersionTLS13, NextProtos: []string{"http/1.1"},
		CurvePreferences: []tls.CurveID{keyExchanges[o.keyExchange]}}
	if o.caFile != "" {
		c.RootCAs = x509.NewCertPool()
		if err := textfile.AddAuthorities(o.caFile, c.RootCAs); err != nil {
			return nil, fmt.Errorf("--ca-file: %w", err)
		}
	}
	return c, nil
}

// hawserFlags returns the flags that make a node use the certificate.
func (o tlsOptions) hawserFlags() []string {
	if !o.enabled {
		return nil
	}
	return []string{"--edge.tls_cert_file=" + o.certFile, "--edge.tls_key_file=" + o.keyFile}
}

// createCertificate writes a self-signed certificate for 127.0.0.1 to a temporary directory if
// TLS is enabled. All servers of one run use this certificate. The caller must call "remove"
// unless there is an error.
func (o *tlsOptions) createCertificate() (remove func(), err error) {
	if !o.enabled {
		return func() {}, nil
	}
	dir, err := os.MkdirTemp("", "hawser-bench-")
	if err != nil {
		return nil, err
	}
	remove = func() { _ = os.RemoveAll(dir) }
	c, err := testbed.WriteCertificate(dir)
	if err != nil {
		remove()
	}
	o.certFile, o.keyFile, o.caFile = c.CertFile, c.KeyFile, c.CertFile
	return remove, err
}
