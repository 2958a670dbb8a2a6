package auth

import (
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"slices"
	"strings"

	"hawser/proto/names"
)

// keyring maps key IDs to keys. Keys without an ID are stored under "". A keyring is
// immutable once it is built. An ID can map to several keys, because RFC 7517 §4.5 allows
// keys of different types to share an ID.
type keyring map[string][]key

// staticKeys returns a keyring with the configured public keys and secrets.
func (c Config) staticKeys() (keyring, error) {
	if len(c.PublicKeys) > maxStaticKeys {
		return nil, fmt.Errorf("auth.public_keys contains %d entries; the limit is %d", len(c.PublicKeys), maxStaticKeys)
	}
	ring := keyring{}
	for i, p := range c.PublicKeys {
		if err := c.addPublicKey(ring, p); err != nil {
			return nil, fmt.Errorf("auth.public_keys[%d] %q: %w", i, names.Clip(p.ID), err)
		}
	}
	if n := len(ring[""]); n > maxTried {
		return nil, fmt.Errorf("auth.public_keys contains %d entries without a key ID; the limit is %d", n, maxTried)
	}
	return ring, c.addSecrets(ring)
}

func (c Config) addPublicKey(ring keyring, p PublicKey) error {
	if len(p.ID) > maxKeyIDBytes {
		return fmt.Errorf("the key ID is %d bytes long; the limit is %d", len(p.ID), maxKeyIDBytes)
	}
	if p.ID == "" && c.JWKSURL != "" {
		return fmt.Errorf("a key ID is required because auth.jwks_url is also set")
	}
	if p.ID != "" && len(ring[p.ID]) > 0 {
		return fmt.Errorf("another key has the same ID")
	}
	k, err := parsePublicPEM(p.PEM)
	if err != nil {
		return err
	}
	if err := c.checkUse(k); err != nil {
		return err
	}
	ring[p.ID] = append(ring[p.ID], k)
	return nil
}

// checkUse returns an error if Config.Algorithms excludes every algorithm that the key
// supports.
func (c Config) checkUse(k key) error {
	algorithms := algorithmsOf(k.methods)
	if slices.ContainsFunc(algorithms, c.isAlgorithmAllowed) {
		return nil
	}
	return fmt.Errorf("the key supports only %s, but auth.algorithms allows only %v", strings.Join(algorithms, ", "), c.Algorithms)
}

// addSecrets adds the HMAC secrets to ring. The current secret comes first, because nearly
// all tokens are signed with it.
func (c Config) addSecrets(ring keyring) error {
	for _, secret := range []string{c.HMACSecret, c.HMACPrevious} {
		if secret == "" {
			continue
		}
		k := secretKey(secret)
		if err := c.checkUse(k); err != nil {
			return fmt.Errorf("auth.hmac_secret: %w", err)
		}
		ring[""] = append(ring[""], k)
	}
	return nil
}

func parsePublicPEM(text string) (key, error) {
	block, rest := pem.Decode([]byte(text))
	if block == nil {
		return key{}, fmt.Errorf("no PEM block found; the key must start with -----BEGIN PUBLIC KEY-----")
	}
	if strings.TrimSpace(string(rest)) != "" {
		return key{}, fmt.Errorf("found more than one PEM block; use a separate entry for each key")
	}
	public, err := parsePublicBlock(block)
	if err != nil {
		return key{}, err
	}
	return publicKey(public)
}

func parsePublicBlock(block *pem.Block) (crypto.PublicKey, error) {
	switch block.Type {
	case "PUBLIC KEY":
		return x509.ParsePKIXPublicKey(block.Bytes)
	case "RSA PUBLIC KEY":
		return x509.ParsePKCS1PublicKey(block.Bytes)
	case "CERTIFICATE":
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		return cert.PublicKey, nil
	default:
		// Reject all other block types, especially private keys. A node only verifies
		// tokens, so it must not store a private key.
		return nil, fmt.Errorf("the PEM block has type %s; it must be a PUBLIC KEY", block.Type)
	}
}

// keysForAlgorithm returns every key in the ring that supports the given algorithm.
func (r keyring) keysForAlgorithm(alg string) []key {
	if len(r) <= 1 { // usually the keyring contains only HMAC secrets, so avoid copying
		for _, keys := range r {
			return ofAlgorithm(keys, alg)
		}
		return nil
	}
	var keys []key
	for _, id := range slices.Sorted(maps.Keys(r)) {
		keys = append(keys, ofAlgorithm(r[id], alg)...)
	}
	return keys
}

// concat concatenates a and b. It avoids a copy if either is empty, which is nearly always
// the case.
func concat(a, b []key) []key {
	switch {
	case len(a) == 0:
		return b
	case len(b) == 0:
		return a
	}
	return slices.Concat(a, b)
}

// ofAlgorithm returns the keys that support the given algorithm. In the usual case, all
// keys support the algorithm, and the original slice is returned without copying.
func ofAlgorithm(keys []key, alg string) []key {
	other := slices.IndexFunc(keys, func(k key) bool { return k.method(alg) == nil })
	if other < 0 {
		return keys
	}
	fit := keys[:other:other]
	for _, k := range keys[other:] {
		if k.method(alg) != nil {
			fit = append(fit, k)
		}
	}
	return fit
}
