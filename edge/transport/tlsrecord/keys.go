package tlsrecord

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"hash"
	"sync/atomic"

	"golang.org/x/crypto/chacha20poly1305"
)

// layout is the format of a connection's records.
type layout uint8

const (
	tls13       layout = iota // RFC 8446 §5.2
	tls12GCM                  // RFC 5288
	tls12ChaCha               // RFC 7905
)

// suite holds the parameters of a cipher suite.
type suite struct {
	layout      layout
	hash        func() hash.Hash
	secretBytes int // 0 in TLS 1.2, which needs no secret after the keys have been derived
	keyBytes    int
	newAEAD     func(key []byte) (cipher.AEAD, error)
}

var suites = map[uint16]suite{
	tls.TLS_AES_128_GCM_SHA256:       {tls13, sha256.New, sha256.Size, 16, newGCM},
	tls.TLS_AES_256_GCM_SHA384:       {tls13, sha512.New384, sha512.Size384, 32, newGCM},
	tls.TLS_CHACHA20_POLY1305_SHA256: {tls13, sha256.New, sha256.Size, 32, chacha20poly1305.New},

	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256:       {tls12GCM, sha256.New, 0, 16, newGCM},
	tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256:         {tls12GCM, sha256.New, 0, 16, newGCM},
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384:       {tls12GCM, sha512.New384, 0, 32, newGCM},
	tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384:         {tls12GCM, sha512.New384, 0, 32, newGCM},
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: {tls12ChaCha, sha256.New, 0, 32, chacha20poly1305.New},
	tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256:   {tls12ChaCha, sha256.New, 0, 32, chacha20poly1305.New},
}

// Supports reports whether a Conn can continue a connection with the given cipher suite.
func Supports(id uint16) bool {
	_, known := suites[id]
	return known
}

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// expandLabel fills out with HKDF-Expand-Label of an empty context (RFC 8446 §7.1). out may
// overlap secret.
func (s suite) expandLabel(out, secret []byte, label string) error {
	const prefix = "tls13 "
	info := string([]byte{0, byte(len(out)), byte(len(prefix) + len(label))}) + prefix + label + "\x00"
	derived, err := hkdf.Expand(s.hash, secret, info, len(out))
	copy(out, derived)
	clear(derived)
	return err
}

// keys is the cryptographic state of one direction. Except for the last two fields, which
// belong to the Cache, it is plain data.
type keys struct {
	sequence uint64   // sequence number of the next record
	iv       [12]byte // with tls12GCM, the salt followed by zeros
	nonce    [12]byte // scratch space, because a local array would escape to the heap
	key      [32]byte
	secret   [sha512.Size384]byte
	suite    uint16 // 0 if this direction is closed
	layout   layout

	firstEpoch uint32 // the Cache epoch in which the connection was initialized
	cached     atomic.Pointer[cacheEntry]
}

// resume derives the keys from p and positions k after the record in p.
func (k *keys) resume(id uint16, p Position) error {
	if err := k.set(id, p.Secret); err != nil {
		return err
	}
	if len(p.Record) < k.overhead() {
		return ErrUnverified
	}
	aead, err := k.expand()
	if err != nil {
		return err
	}
	scratch := make([]byte, 0, len(p.Record))
	for skipped := range uint64(maxTickets + 1) {
		k.sequence = p.MinSequence + skipped
		if _, kind, err := k.open(aead, scratch, p.Record); err == nil && kind == typeData {
			return nil
		}
	}
	return ErrUnverified
}

// set gives k the keys of a Position.Secret.
func (k *keys) set(id uint16, secret Secret) error {
	switch s, known := suites[id]; {
	case known && s.layout == tls13 && len(secret) == s.secretBytes:
		k.suite, k.layout = id, s.layout
		copy(k.secret[:], secret)
		return k.derive()
	case known && s.layout != tls13 && len(secret) == s.keyBytes+s.ivBytes():
		k.suite, k.layout = id, s.layout
		copy(k.key[:], secret[:s.keyBytes])
		copy(k.iv[:], secret[s.keyBytes:])
		return nil
	}
	return fmt.Errorf("tlsrecord: unsupported cipher suite %#04x with a secret of %d bytes", id, len(secret))
}

// overhead returns the size of a record without content or padding.
func (k *keys) overhead() int {
	switch k.layout {
	case tls12GCM:
		return HeaderBytes + explicitBytes + tagBytes
	case tls12ChaCha:
		return HeaderBytes + tagBytes
	}
	return overheadBytes
}

// derive computes the key and IV from the secret, and restarts the sequence (RFC 8446 §7.3).
func (k *keys) derive() error {
	s := suites[k.suite]
	k.uncache()
	k.sequence = 0
	if err := s.expandLabel(k.key[:s.keyBytes], k.secret[:s.secretBytes], "key"); err != nil {
		return err
	}
	return s.expandLabel(k.iv[:], k.secret[:s.secretBytes], "iv")
}

// update replaces the secret with the next one (RFC 8446 §7.2). If it fails, k is closed.
func (k *keys) update() error {
	s := suites[k.suite]
	secret := k.secret[:s.secretBytes]
	err := s.expandLabel(secret, secret, "traffic upd")
	if err == nil {
		err = k.derive()
	}
	if err != nil {
		k.clear()
	}
	return err
}

// expand returns a new cipher for the current key.
func (k *keys) expand() (cipher.AEAD, error) {
	s, open := suites[k.suite]
	if !open {
		return nil, ErrClosed
	}
	return s.newAEAD(k.key[:s.keyBytes])
}

// nextNonce returns the nonce for the next record and advances the sequence number (RFC 8446
// §5.3). The number cannot wrap around, because 2^64 records would take centuries.
func (k *keys) nextNonce() []byte {
	k.nonce = k.iv
	binary.BigEndian.PutUint64(k.nonce[4:], binary.BigEndian.Uint64(k.iv[4:])^k.sequence)
	k.sequence++
	return k.nonce[:]
}

// clear overwrites the secrets and closes this direction.
func (k *keys) clear() {
	k.uncache()
	k.suite = 0
	clear(k.secret[:])
	clear(k.key[:])
	clear(k.iv[:])
	clear(k.nonce[:])
}
