package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"

	"hawser/proto/names"
)

// KeyPair is a newly generated key. For HS256, only Algorithm and Secret are set. For the
// other algorithms, all fields except Secret are set.
type KeyPair struct {
	Algorithm string
	Secret    string // 32 random bytes, base64url-encoded; use the text without decoding it
	Private   string // PKCS #8 in PEM format, for MintOptions.PrivateKey
	Public    string // PKIX in PEM format, for PublicKey.PEM
	ID        string // RFC 7638 thumbprint, which Mint uses as the default kid
	JWKS      string // JSON key set that contains only the public key, to be served at JWKSURL
}

// GenerateKey generates a key for one of the algorithms in KeyAlgorithms.
func GenerateKey(alg string) (KeyPair, error) {
	switch alg {
	case HS256:
		secret := make([]byte, minSecretBytes)
		rand.Read(secret) // never fails as of Go 1.24
		return KeyPair{Algorithm: alg, Secret: base64.RawURLEncoding.EncodeToString(secret)}, nil
	case ES256:
		private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		return newKeyPair(alg, private, err)
	case RS256:
		private, err := rsa.GenerateKey(rand.Reader, minRSABits)
		return newKeyPair(alg, private, err)
	case EdDSA:
		_, private, err := ed25519.GenerateKey(rand.Reader)
		return newKeyPair(alg, private, err)
	default:
		return KeyPair{}, fmt.Errorf("unsupported algorithm %q; it must be one of %v", names.Clip(alg), KeyAlgorithms())
	}
}

func newKeyPair(alg string, private crypto.Signer, err error) (KeyPair, error) {
	if err != nil {
		return KeyPair{}, fmt.Errorf("auth: generate %s key: %w", alg, err)
	}
	privateDER, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return KeyPair{}, fmt.Errorf("auth: encode private key: %w", err)
	}
	publicDER, err := x509.MarshalPKIXPublicKey(private.Public())
	if err != nil {
		return KeyPair{}, fmt.Errorf("auth: encode public key: %w", err)
	}
	j, err := newJWK(private.Public())
	if err != nil {
		return KeyPair{}, fmt.Errorf("auth: encode public key: %w", err)
	}
	set, err := json.MarshalIndent(map[string][]jwk{"keys": {j}}, "", "  ")
	if err != nil {
		return KeyPair{}, fmt.Errorf("auth: encode key set: %w", err)
	}
	return KeyPair{
		Algorithm: alg,
		Private:   string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: privateDER})),
		Public:    string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: publicDER})),
		ID:        j.ID,
		JWKS:      string(set) + "\n",
	}, nil
}
