package acme

import (
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"strings"
)

// DefaultDirectory is the directory URL of the production service of Let's Encrypt.
const DefaultDirectory = "https://acme-v02.api.letsencrypt.org/directory"

// MaxNames is the maximum number of names in the certificate. It matches the limit of Let's
// Encrypt.
const MaxNames = 100

// Config describes the certificate that a node needs and the CA that issues it.
type Config struct {
	// Names lists this node's DNS names in lower case. The certificate contains the names of
	// all running nodes.
	Names []string
	// Directory is the directory URL of the CA.
	Directory string
	// Roots verifies the CA's HTTPS certificate. If it is nil, the system's roots are used.
	Roots *x509.CertPool
	// Email is the optional contact address of the account.
	Email string
	// EABKeyID and EABKey are the optional external account binding (RFC 8555 §7.3.4). The
	// key is encoded in base64url without padding.
	EABKeyID, EABKey string
	// HTTPChallenge selects HTTP-01 instead of TLS-ALPN-01. The caller must then run
	// Keeper.ServeChallenges.
	HTTPChallenge bool
}

// digest identifies an order for the given names. A different digest indicates that an
// operator may have corrected the cause of a failure.
func (c Config) digest(names []string) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q %t", names, c.Directory, c.Email, c.EABKeyID, c.HTTPChallenge)))
}

// IsName reports whether a CA can validate name with a TLS-ALPN-01 or HTTP-01 challenge. It
// accepts ASCII host names in lower case, and rejects wildcards and IP addresses.
func IsName(name string) bool {
	labels := strings.Split(name, ".")
	for _, label := range labels {
		if label == "" || len(label) > 63 || label != strings.Trim(label, "-") || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
			return false
		}
	}
	return len(name) <= 253 && strings.Trim(labels[len(labels)-1], "0123456789") != ""
}
