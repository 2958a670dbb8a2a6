package tickets

import (
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// keyBytes is the size of a crypto/tls session ticket key.
const keyBytes = 32

// vault encrypts (wraps) and decrypts (unwraps) ticket keys, so that the keys in the Raft
// log are useless without the nodes' shared secret.
type vault struct {
	wrapping cipher.AEAD
	isShared bool // false if the node has no secret yet; the wrapping key is then random
}

// errWrapped is returned for a ticket key that this node cannot decrypt.
var errWrapped = errors.New("tickets: the TLS session ticket keys were encrypted with a different auth.resume_secret")

// newVault derives the wrapping key from a secret that all nodes share. Because the secret
// has other uses, the derivation includes a purpose label. That label must never change.
func newVault(secret string) (vault, error) {
	key, err := hkdf.Key(sha256.New, []byte(cmp.Or(secret, rand.Text())), nil, "hawser TLS ticket keys 1", keyBytes)
	if err != nil {
		return vault{}, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return vault{}, err
	}
	wrapping, err := cipher.NewGCMWithRandomNonce(block)
	return vault{wrapping, secret != ""}, err
}

// generateKey creates a ticket key for the given cluster and returns it in encrypted form.
// The key is not yet used to encrypt tickets.
func (v vault) generateKey(cluster string, now time.Time) *clusterv1.TicketKey {
	key := make([]byte, keyBytes)
	rand.Read(key) // crypto/rand.Read never fails
	one := &clusterv1.TicketKey{Id: rand.Text()[:8], MadeMs: now.UnixMilli()}
	one.Wrapped = v.wrapping.Seal(nil, nil, key, additionalData(cluster, one))
	return one
}

// unwrapKey decrypts a ticket key from the cluster state.
func (v vault) unwrapKey(cluster string, one *clusterv1.TicketKey) (key [keyBytes]byte, err error) {
	plain, err := v.wrapping.Open(nil, nil, one.GetWrapped(), additionalData(cluster, one))
	if err != nil || len(plain) != keyBytes {
		return key, errWrapped
	}
	return [keyBytes]byte(plain), nil
}

// additionalData returns the additional authenticated data that binds a wrapped key to its
// cluster and key ID.
func additionalData(cluster string, one *clusterv1.TicketKey) []byte {
	return []byte(cluster + "/" + one.GetId())
}
