package webhook

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"hawser/proto/names"
)

// Receiver is a URL that gets events. Its slices must not be changed.
type Receiver struct {
	// Name is in marks, logs and commands: a token, unique.
	Name string
	URL  string
	// Secrets sign each request, the newest first. See ParseSecret.
	Secrets [][]byte
	// Events are the types that it gets, Tenants the tenants; empty: all.
	Events, Tenants []string
	// Channels are patterns of those whose events it gets; empty: none.
	Channels []string
	// Batch is how many events a request has at most; 1: each is a request of its own.
	Batch int
	// Concurrency is how many requests are under way at a time.
	Concurrency int
	// Timeout bounds a request, to the end of the answer.
	Timeout time.Duration
	// GiveUp is how old an event may become while the receiver refuses it.
	GiveUp time.Duration
}

// Defaults of a Receiver.
const (
	DefaultBatch       = 1
	DefaultConcurrency = 8
	DefaultTimeout     = 15 * time.Second
	DefaultGiveUp      = 72 * time.Hour
)

// secretPrefix is in front of the secrets of Standard Webhooks, and of what is
// signed with them.
const (
	secretPrefix    = "whsec_"
	signatureScheme = "v1"
)

// NewSecret returns a secret for ParseSecret.
func NewSecret() string {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // it never fails
	return secretPrefix + base64.StdEncoding.EncodeToString(key)
}

// ParseSecret reads a secret as Standard Webhooks writes it: whsec_ and 24 to 64
// bytes in base64. Errors do not have the secret.
func ParseSecret(text string) ([]byte, error) {
	encoded, ok := strings.CutPrefix(strings.TrimSpace(text), secretPrefix)
	if !ok {
		return nil, errors.New("want whsec_ in front")
	}
	key, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return nil, errors.New("want base64 behind whsec_")
	}
	if len(key) < 24 || len(key) > 64 {
		return nil, fmt.Errorf("want 24 to 64 bytes in base64, it has %d", len(key))
	}
	return key, nil
}

// wants reports whether the receiver gets an event.
func (r Receiver) wants(kind, tenant string) bool {
	return (len(r.Events) == 0 || slices.Contains(r.Events, kind)) && (len(r.Tenants) == 0 || slices.Contains(r.Tenants, tenant))
}

// shown is the URL as logs and operators get it: without a password and a query.
func (r Receiver) shown() string {
	url, _, _ := strings.Cut(r.URL, "?")
	return names.RedactURLs(url)
}
