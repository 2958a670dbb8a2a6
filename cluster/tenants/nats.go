package tenants

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"slices"

	"hawser/proto/names"
)

// NATSPasswordPrefix starts every password that NewNATSCredential generates. It distinguishes
// a tenant's password from the operator's.
const NATSPasswordPrefix = "hwnats_"

const (
	maxNATSCredentials = 16
	maxNATSNameBytes   = 64
)

// NATS holds a tenant's access to the embedded NATS servers.
type NATS struct {
	// Credentials lists the passwords with which the tenant's backends log in. The user name is
	// the name of the tenant.
	Credentials []NATSCredential `json:"credentials,omitempty"`
}

// NATSCredential is a password for the embedded NATS servers. Only its hash is stored.
type NATSCredential struct {
	// Name identifies the password among those of the tenant.
	Name string `json:"name"`
	// Hash is the SHA-256 hash of the password, in lowercase hex.
	Hash Secret `json:"hash"`
}

// NewNATSCredential generates a password. It returns the record to store and the password
// itself, which cannot be recovered from the record.
func NewNATSCredential(name string) (NATSCredential, string) {
	password := NATSPasswordPrefix + rand.Text()
	return NATSCredential{Name: name, Hash: HashNATSPassword(password)}, password
}

// HashNATSPassword returns the value of NATSCredential.Hash for a password. A fast hash is
// sufficient, because the passwords are random.
func HashNATSPassword(password string) Secret {
	sum := sha256.Sum256([]byte(password))
	return Secret(hex.EncodeToString(sum[:]))
}

// Accepts reports whether one of the credentials has the given hash.
func (n NATS) Accepts(hash Secret) bool {
	return slices.ContainsFunc(n.Credentials, func(c NATSCredential) bool {
		return subtle.ConstantTimeCompare([]byte(c.Hash), []byte(hash)) == 1
	})
}

func (t *Tenant) validateNATS() error {
	if n := len(t.NATS.Credentials); n > maxNATSCredentials {
		return fmt.Errorf("nats.credentials has %d entries: must have at most %d", n, maxNATSCredentials)
	}
	seen := make(map[string]bool)
	for _, c := range t.NATS.Credentials {
		sum, err := hex.DecodeString(c.Hash.Reveal())
		switch {
		case len(c.Name) > maxNATSNameBytes || !names.IsToken(c.Name):
			return fmt.Errorf("nats.credentials: the name %q must consist of 1 to %d letters, digits, underscores and hyphens", names.Clip(c.Name), maxNATSNameBytes)
		case seen[c.Name]:
			return fmt.Errorf("nats.credentials: the name %q is used twice", c.Name)
		case err != nil || len(sum) != sha256.Size || hex.EncodeToString(sum) != c.Hash.Reveal():
			return fmt.Errorf("nats.credentials: the hash of %q must be a SHA-256 hash in lowercase hexadecimal", c.Name)
		}
		seen[c.Name] = true
	}
	return nil
}
