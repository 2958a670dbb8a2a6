package auth

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"

	"hawser/proto/names"
)

// Limits on a key set.
const (
	maxSetKeys  = 256
	maxExponent = 4 // in bytes; crypto/rsa does not accept a larger public exponent
)

// maxTried is the maximum number of keys that are tried for one token. It limits the number
// of keys that may share an ID, and also the number of candidate keys for a token that has
// no key ID.
const maxTried = 4

// jwk is one key of a key set (RFC 7517 §4). It includes only the fields that hawser reads
// or writes.
//
// The go-jose library is not used because it rejects keys that some issuers publish, such as keys
// with base64 padding or short coordinates (see TestKeysAsPublished), and it ignores "key_ops".
type jwk struct {
	Type       string   `json:"kty"`
	ID         string   `json:"kid,omitempty"`
	Algorithm  string   `json:"alg,omitempty"`
	Use        string   `json:"use,omitempty"`
	Operations []string `json:"key_ops,omitempty"`

	Curve string `json:"crv,omitempty"` // for EC and OKP keys
	X     string `json:"x,omitempty"`
	Y     string `json:"y,omitempty"` // for EC keys
	N     string `json:"n,omitempty"` // for RSA keys
	E     string `json:"e,omitempty"`

	Private string `json:"d,omitempty"` // parsed only so that private keys can be rejected
	Secret  string `json:"k,omitempty"` // parsed only so that symmetric keys can be rejected
}

// parseKeySet parses a key set. In addition to the keys, it returns an error for each key
// that was skipped. A set without any usable keys is an error. Such a set almost always
// indicates a broken endpoint, not an issuer that intends to reject all clients.
func parseKeySet(body []byte) (keyring, []error, error) {
	body = bytes.TrimPrefix(body, []byte("\ufeff")) // RFC 8259 §8.1: a parser may ignore a byte order mark
	var set struct {
		Keys    []json.RawMessage `json:"keys"`
		JWKSURI string            `json:"jwks_uri"`
	}
	if err := json.Unmarshal(body, &set); err != nil {
		return nil, nil, fmt.Errorf("not a JSON key set: %w", err)
	}
	if len(set.Keys) > maxSetKeys {
		return nil, nil, fmt.Errorf("the key set contains %d keys; the limit is %d", len(set.Keys), maxSetKeys)
	}
	if set.Keys == nil && set.JWKSURI != "" {
		return nil, nil, fmt.Errorf("the URL returned a discovery document instead of a key set; "+
			"use the URL in the document's \"jwks_uri\" field, %q", set.JWKSURI)
	}
	ring := keyring{}
	var skipped []error
	for i, raw := range set.Keys {
		if err := ring.addJWK(raw); err != nil {
			skipped = append(skipped, fmt.Errorf("key %d: %w", i, err))
		}
	}
	if set.Keys == nil {
		skipped = ring.addCertificates(body)
	}
	if len(ring) == 0 {
		return nil, skipped, errors.Join(append([]error{errors.New("the key set does not contain a usable key")},
			skipped...)...)
	}
	return ring, skipped, nil
}

// addCertificates reads Google's alternative format for Firebase keys. This format is a
// JSON object that maps key IDs to PEM certificates.
func (r keyring) addCertificates(body []byte) (skipped []error) {
	var certificates map[string]string
	if json.Unmarshal(body, &certificates) != nil || len(certificates) > maxSetKeys {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(certificates)) {
		k, err := parsePublicPEM(certificates[id])
		if err != nil || len(id) > maxKeyIDBytes {
			skipped = append(skipped, fmt.Errorf("%q is not a PEM certificate: %w", names.Clip(id), err))
			continue
		}
		r[id] = []key{k}
	}
	return skipped
}

func (r keyring) addJWK(raw json.RawMessage) error {
	var j jwk
	if err := json.Unmarshal(raw, &j); err != nil {
		return fmt.Errorf("not a JSON Web Key: %w", err)
	}
	k, err := j.key()
	if err != nil {
		return fmt.Errorf("kid %q: %w", names.Clip(j.ID), err)
	}
	if len(r[j.ID]) == maxTried {
		return fmt.Errorf("kid %q: more than %d keys share this ID", names.Clip(j.ID), maxTried)
	}
	r[j.ID] = append(r[j.ID], k)
	return nil
}

// key returns the public key. It returns an error if the JWK is not suitable for verifying
// signatures.
func (j jwk) key() (key, error) {
	if j.Private != "" || j.Secret != "" {
		return key{}, errors.New("the key contains private key material, so anyone could use it to sign tokens")
	}
	if j.Use != "" && j.Use != "sig" {
		return key{}, fmt.Errorf("the \"use\" field is %q; it must be \"sig\"", names.Clip(j.Use))
	}
	if len(j.Operations) > 0 && !slices.Contains(j.Operations, "verify") {
		return key{}, errors.New("the \"key_ops\" field does not include \"verify\"")
	}
	if len(j.ID) > maxKeyIDBytes {
		return key{}, fmt.Errorf("the key ID is %d bytes long; the limit is %d", len(j.ID), maxKeyIDBytes)
	}
	public, err := j.publicKey()
	if err != nil {
		return key{}, err
	}
	k, err := publicKey(public)
	if err != nil {
		return key{}, err
	}
	return k.restrictTo(j.Algorithm)
}

func (j jwk) publicKey() (crypto.PublicKey, error) {
	switch j.Type {
	case "RSA":
		return j.rsaPublicKey()
	case "EC":
		return j.ecdsaPublicKey()
	case "OKP":
		return j.ed25519()
	default:
		return nil, fmt.Errorf("unsupported key type %q in the \"kty\" field; it must be RSA, EC or OKP",
			names.Clip(j.Type))
	}
}

func (j jwk) rsaPublicKey() (*rsa.PublicKey, error) {
	n, errN := decodeNumber(j.N)
	e, errE := decodeNumber(j.E)
	if errN != nil || errE != nil || len(e) == 0 || len(e) > maxExponent {
		return nil, errors.New("the RSA modulus \"n\" or exponent \"e\" is not a base64url-encoded number")
	}
	exponent := new(big.Int).SetBytes(e).Int64()
	if exponent < 3 || exponent%2 == 0 || exponent > 1<<31-1 {
		return nil, fmt.Errorf("the RSA exponent \"e\" is %d; it must be an odd number between 3 and 2^31-1", exponent)
	}
	return &rsa.PublicKey{N: new(big.Int).SetBytes(n), E: int(exponent)}, nil
}

// curves lists the curves that RFC 7518 §6.2.1.1 defines.
var curves = map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}

func (j jwk) ecdsaPublicKey() (*ecdsa.PublicKey, error) {
	curve, known := curves[j.Curve]
	if !known {
		return nil, fmt.Errorf("unsupported curve %q in the \"crv\" field; it must be P-256, P-384 or P-521",
			names.Clip(j.Curve))
	}
	size := coordinateBytes(curve)
	x, errX := decodeNumber(j.X)
	y, errY := decodeNumber(j.Y)
	isValidX := errX == nil && j.X != "" && len(x) <= size
	isValidY := errY == nil && j.Y != "" && len(y) <= size
	if !isValidX || !isValidY {
		return nil, fmt.Errorf("the \"x\" and \"y\" fields must each contain %d bytes, encoded in base64url", size)
	}
	// RFC 7518 §6.2.1.2 requires full-length coordinates, but some issuers omit leading
	// zeros. The first byte, 4, marks an uncompressed point (SEC 1 §2.3.3). The parser
	// checks that the point is on the curve.
	point := make([]byte, 1+2*size)
	point[0] = 4
	copy(point[1+size-len(x):], x)
	copy(point[1+2*size-len(y):], y)
	return ecdsa.ParseUncompressedPublicKey(curve, point)
}

func coordinateBytes(curve elliptic.Curve) int { return (curve.Params().BitSize + 7) / 8 }

func (j jwk) ed25519() (ed25519.PublicKey, error) {
	if j.Curve != "Ed25519" {
		return nil, fmt.Errorf("unsupported curve %q in the \"crv\" field; it must be Ed25519", names.Clip(j.Curve))
	}
	x, err := decodeText(j.X)
	if err != nil || len(x) != ed25519.PublicKeySize {
		return nil, fmt.Errorf("the \"x\" field must contain %d bytes, encoded in base64url", ed25519.PublicKeySize)
	}
	return ed25519.PublicKey(x), nil
}

// decodeText decodes base64url. It also accepts padding and standard base64, because some
// issuers use these variants. Strict decoding matters for tokens, which must have a unique
// encoding, but it does not make keys any more secure.
func decodeText(s string) ([]byte, error) {
	s = strings.NewReplacer("+", "-", "/", "_").Replace(strings.TrimRight(s, "="))
	return base64.RawURLEncoding.DecodeString(s)
}

// decodeNumber is like decodeText, but strips leading zero bytes.
func decodeNumber(s string) ([]byte, error) {
	number, err := decodeText(s)
	return bytes.TrimLeft(number, "\x00"), err
}

// newJWK is the inverse of jwk.key. It uses the key's thumbprint as the key ID.
func newJWK(public crypto.PublicKey) (jwk, error) {
	j, err := bareJWK(public)
	if err != nil {
		return jwk{}, err
	}
	if j.ID, err = j.thumbprint(); err != nil {
		return jwk{}, err
	}
	k, err := publicKey(public)
	if err != nil {
		return jwk{}, err
	}
	j.Algorithm, j.Use = k.methods[0].Alg(), "sig"
	return j, nil
}

func bareJWK(public crypto.PublicKey) (jwk, error) {
	enc := base64.RawURLEncoding.EncodeToString
	switch k := public.(type) {
	case *rsa.PublicKey:
		return jwk{Type: "RSA", N: enc(k.N.Bytes()), E: enc(big.NewInt(int64(k.E)).Bytes())}, nil
	case *ecdsa.PublicKey:
		point, err := k.Bytes()
		if err != nil {
			return jwk{}, err
		}
		size := coordinateBytes(k.Curve)
		return jwk{Type: "EC", Curve: k.Curve.Params().Name, X: enc(point[1 : 1+size]), Y: enc(point[1+size:])}, nil
	case ed25519.PublicKey:
		return jwk{Type: "OKP", Curve: "Ed25519", X: enc(k)}, nil
	default:
		return jwk{}, fmt.Errorf("unsupported key type %T; use RSA, EC or Ed25519", public)
	}
}

// thumbprint returns the RFC 7638 thumbprint, which is the hash of the required fields
// sorted by name. Package encoding/json sorts map keys.
func (j jwk) thumbprint() (string, error) {
	members := map[string]string{"kty": j.Type}
	for name, value := range map[string]string{"crv": j.Curve, "x": j.X, "y": j.Y, "n": j.N, "e": j.E} {
		if value != "" {
			members[name] = value
		}
	}
	raw, err := json.Marshal(members)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(raw)
	return base64.RawURLEncoding.EncodeToString(sum[:]), nil
}
