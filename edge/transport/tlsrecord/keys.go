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

// suite holds the parameters of a cipher suite (RFC 8446 §B.4).
type suite struct {
	hash        func() hash.Hash
	secretBytes int
	keyBytes    int
	newAEAD     func(key []byte) (cipher.AEAD, error)
}

var suites = map[uint16]suite{
	tls.TLS_AES_128_GCM_SHA256:       {sha256.New, sha256.Size, 16, newGCM},
	tls.TLS_AES_256_GCM_SHA384:       {sha512.New384, sha512.Size384, 32, newGCM},
	tls.TLS_CHACHA20_POLY1305_SHA256: {sha256.New, sha256.Size, 32, chacha20poly1305.New},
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
	sequence uint64 // sequence number of the next record
	iv       [12]byte
	nonce    [12]byte // scratch space, because a local array would escape to the heap
	key      [32]byte
	secret   [sha512.Size384]byte
	suite    uint16 // 0 if this direction is closed

	firstEpoch uint32 // the Cache epoch in which the connection was initialized
	cached     atomic.Pointer[cacheEntry]
}

// resume derives the keys from p and positions k after the record in p.
func (k *keys) resume(id uint16, p Position) error {
	s, known := suites[id]
	if !known || len(p.Secret) != s.secretBytes {
		return fmt.Errorf("tlsrecord: unsupported cipher suite %#04x with a secret of %d bytes", id, len(p.Secret))
	}
	if len(p.Record) < overheadBytes {
		return ErrUnverified
	}
	k.suite = id
	copy(k.secret[:], p.Secret)
	if err := k.derive(); err != nil {
		return err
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
