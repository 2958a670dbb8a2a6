// Package fingerprint identifies credentials without revealing them, so that a revoked credential is
// recognized in every form in which it can be configured. Clusters store the fingerprints, so their
// values must never change.
package fingerprint

import (
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"slices"
	"strings"
)

// Of returns 72 bits that identify one form of a credential.
func Of(form string) string {
	sum := sha256.Sum256([]byte("hawser revoked credential " + form))
	return base64.RawURLEncoding.EncodeToString(sum[:9])
}

// A Credential holds the fingerprints of the forms of a secret, an API key or a public key.
type Credential struct {
	// Recorded lists the fingerprints that a revocation stores. The first is that of the configured
	// form, which is the only one in the oldest stored revocations.
	Recorded []string
	others   []string // further forms in which the credential may have been revoked
}

// OfSecret returns the fingerprints of a secret. The same text may have been revoked as an API key.
func OfSecret(secret string) Credential {
	sum := sha256.Sum256([]byte(secret))
	return Credential{Recorded: []string{Of(secret)}, others: []string{Of(hex.EncodeToString(sum[:]))}}
}

// OfAPIKey returns the fingerprints of an API key that is configured as text instead of as a hash.
func OfAPIKey(key string) Credential { return Credential{Recorded: OfSecret(key).all()} }

// OfHash returns the fingerprints of a key or a password, given its SHA-256 hash in hex.
func OfHash(hash string) Credential { return Credential{Recorded: []string{Of(strings.ToLower(hash))}} }

// OfPublicKey returns the fingerprints of a public key. The last recorded one is that of the PKIX
// encoding. The result is empty if the key has no such encoding.
func OfPublicKey(key crypto.PublicKey) (c Credential) {
	if der, err := x509.MarshalPKIXPublicKey(key); err == nil {
		c.Recorded = []string{Of(string(der))}
	}
	if k, isRSA := key.(*rsa.PublicKey); isRSA {
		c.others = []string{Of(string(x509.MarshalPKCS1PublicKey(k)))}
	}
	return c
}

// OfPEM is like OfPublicKey for each public key or certificate in a text.
func OfPEM(text string) (all []Credential) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		c := OfPublicKey(parseKey(block.Bytes))
		c.Recorded = slices.Compact(slices.Insert(c.Recorded, 0, Of(string(block.Bytes))))
		all = append(all, c)
	}
	return all
}

// parseKey returns the public key in any of its encodings, or nil.
func parseKey(der []byte) crypto.PublicKey {
	if key, err := x509.ParsePKIXPublicKey(der); err == nil {
		return key
	}
	if key, err := x509.ParsePKCS1PublicKey(der); err == nil {
		return key
	}
	if certificate, err := x509.ParseCertificate(der); err == nil {
		return certificate.PublicKey
	}
	return nil
}

func (c Credential) all() []string { return slices.Concat(c.Recorded, c.others) }

// A Set holds fingerprints.
type Set map[string]bool

// Add adds the fingerprints of all forms of a credential.
func (s Set) Add(c Credential) {
	for _, f := range c.all() {
		s[f] = true
	}
}

// Has reports whether s contains any form of a credential.
func (s Set) Has(c Credential) bool {
	has := func(f string) bool { return s[f] }
	return slices.ContainsFunc(c.Recorded, has) || slices.ContainsFunc(c.others, has)
}
