package config

import (
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net/mail"
	"net/url"
	"slices"
	"strings"

	"hawser/cluster/acme"
	"hawser/proto/textfile"
)

// ACME holds the keys of the acme section.
type ACME struct {
	// Domains are the DNS names for the client port's certificate, such as ws.example.org. If
	// the list is not empty, the node serves wss:// and obtains the certificate automatically.
	// By setting this key, you accept the terms of service of the certificate authority (CA).
	// The host of cluster.public_url is added to the list. Port 443 of each name must lead to
	// edge.listen, unless http_listen is set. Enabling or disabling ACME requires a restart.
	Domains []string `yaml:"domains" reload:"live"`
	// Email is the address that the CA may use to contact you.
	Email string `yaml:"email" reload:"live"`
	// Directory is the URL of the CA's ACME directory. Default
	// https://acme-v02.api.letsencrypt.org/directory.
	Directory string `yaml:"directory" reload:"live"`
	// CAFile is a PEM file with the root certificate that signed the directory's HTTPS
	// certificate. By default, the system's roots are used.
	CAFile string `yaml:"ca_file" reload:"live"`
	// EABKeyID is the key ID for external account binding (EAB), which some CAs require.
	EABKeyID string `yaml:"eab_key_id" reload:"live"`
	// EABKey is the HMAC key for external account binding, encoded in base64url.
	EABKey Secret `yaml:"eab_key" reload:"live"`
	// HTTPListen is the address, such as :80, of a listener for HTTP-01 challenges. If it is
	// empty, the node uses TLS-ALPN-01 challenges on edge.listen. Set it on every node if the
	// CA cannot complete a TLS handshake with the nodes on port 443.
	HTTPListen string `yaml:"http_listen"`
}

// Enabled reports whether the node obtains its certificate with ACME.
func (a ACME) Enabled() bool { return len(a.Domains) > 0 }

// ServesTLS reports whether the client port uses TLS.
func (c Config) ServesTLS() bool { return c.Edge.TLSCertFile != "" || c.ACME.Enabled() }

// ACMENames returns the names that this node needs in the ACME certificate, in lower case. It
// returns nil if ACME is disabled.
func (c Config) ACMENames() (names []string) {
	for _, name := range c.ACME.Domains {
		names = append(names, strings.ToLower(name))
	}
	if host := c.publicTLSHost(); c.ACME.Enabled() && acme.IsName(host) && !slices.Contains(names, host) {
		names = append(names, host)
	}
	return names
}

// ACMEClient returns the configuration of package acme. It reads acme.ca_file.
func (c Config) ACMEClient() (acme.Config, error) {
	a := c.ACME
	out := acme.Config{Names: c.ACMENames(), Directory: a.Directory, Email: a.Email, EABKeyID: a.EABKeyID, EABKey: a.unpaddedKey(), HTTPChallenge: a.HTTPListen != ""}
	if a.CAFile != "" {
		out.Roots = x509.NewCertPool()
		if err := textfile.AddAuthorities(a.CAFile, out.Roots); err != nil {
			return out, fmt.Errorf("acme.ca_file: %w", err)
		}
	}
	return out, nil
}

func (a ACME) unpaddedKey() string { return strings.TrimRight(a.EABKey.Reveal(), "=") }

// publicTLSHost returns the host of cluster.public_url in lower case, or "" if that key is not
// a wss:// URL.
func (c Config) publicTLSHost() string {
	u, err := url.Parse(c.Cluster.PublicURL)
	if err != nil || u.Scheme != "wss" {
		return ""
	}
	return strings.ToLower(u.Hostname())
}

func (k *checker) checkACME(c Config) {
	a := c.ACME
	if !a.Enabled() {
		if a.HTTPListen != "" {
			k.fail("acme.http_listen", a.HTTPListen, "requires acme.domains")
		}
		return
	}
	for _, name := range a.Domains {
		if strings.HasSuffix(name, ".") {
			k.fail("acme.domains", name, "must not end with a dot")
		} else if !acme.IsName(strings.ToLower(name)) {
			k.fail("acme.domains", name, "must be a DNS name such as ws.example.org; wildcards and IP addresses are not supported, and international names must be in Punycode")
		}
	}
	if len(a.Domains) > acme.MaxNames {
		k.fail("acme.domains", len(a.Domains), "must list at most %d names", acme.MaxNames)
	}
	if u, err := url.Parse(a.Directory); err != nil || u.Scheme != "https" || u.Host == "" || u.User != nil {
		k.fail("acme.directory", a.Directory, "must be an https:// URL without credentials")
	}
	if address, err := mail.ParseAddress(a.Email); a.Email != "" && (err != nil || address.Address != a.Email) {
		k.fail("acme.email", a.Email, "must be an email address such as ops@example.org")
	}
	if (a.EABKeyID == "") != (a.EABKey == "") {
		k.fail("acme.eab_key_id", a.EABKeyID, "must be set together with acme.eab_key")
	}
	if _, err := base64.RawURLEncoding.DecodeString(a.unpaddedKey()); err != nil {
		k.fail("acme.eab_key", a.EABKey, "must be encoded in base64url")
	}
	if len(c.Cluster.Join) > 0 && c.Auth.ResumeSecret == "" && c.Auth.ResumeWindow == 0 { // checkResumeSecret covers the other case
		k.fail("auth.resume_secret", c.Auth.ResumeSecret, "must be set to the same secret on every node when acme.domains is set, because the secret protects the shared certificate; generate a secret with hawser token keygen")
	}
}

func (c Config) acmeWarnings() (all []string) {
	if !c.ACME.Enabled() {
		return nil
	}
	if c.Cluster.PublicURL != "" && !acme.IsName(c.publicTLSHost()) {
		all = append(all, "cluster.public_url "+c.Cluster.PublicURL+": the ACME certificate is not valid for this URL; use wss:// with a DNS name")
	}
	if c.ACME.HTTPListen == "" && IsLocal(c.Edge.Listen) {
		all = append(all, "edge.listen "+c.Edge.Listen+" is a loopback address, so the ACME certificate authority cannot reach it unless a proxy forwards port 443")
	}
	return all
}
