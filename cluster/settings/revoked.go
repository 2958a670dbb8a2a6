package settings

import (
	"crypto/sha256"
	"encoding/base64"

	clusterv1 "hawser/proto/cluster/v1"
)

// A Revocation marks a credential that must never be valid again.
type Revocation struct {
	Key         string `json:"key"`              // the configuration key that had the credential
	Fingerprint string `json:"fingerprint"`      // see Fingerprint
	Tenant      string `json:"tenant,omitempty"` // set if the credential was valid for only one tenant's clients
}

// Fingerprint returns 72 bits that identify a credential without revealing it.
func Fingerprint(credential string) string {
	sum := sha256.Sum256([]byte("hawser revoked credential " + credential))
	return base64.RawURLEncoding.EncodeToString(sum[:9])
}

// CurrentRevocations returns Version.Revoked of the newest version in the records of ring.Settings.
func CurrentRevocations(records []*clusterv1.TenantRecord) []Revocation {
	h, _ := Read(records[max(len(records)-1, 0):]) // the newest version sorts last, and Plan has encoded it
	return h.Current().Revoked
}
