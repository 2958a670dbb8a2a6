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

// Receiver describes a URL that receives events. Its slices must not be modified.
type Receiver struct {
	// Name identifies the receiver in checkpoints, logs and commands. It must be unique and
	// may contain only letters, digits, underscores and hyphens.
	Name string
	URL  string
	// Secrets holds the keys that sign each request, newest first. See ParseSecret.
	Secrets [][]byte
	// Events and Tenants restrict the receiver to the listed event types and tenants. An
	// empty list does not impose any restriction, except that member and state events must be listed.
	Events, Tenants []string
	// Channels lists channel patterns. Channel events and member events are sent only for
	// matching channels, so an empty list disables them.
	Channels []string
	// Batch is the maximum number of events per request. If it is 1, each event is sent in
	// its own request.
	Batch int
	// Concurrency is the maximum number of requests in flight.
	Concurrency int
	// Timeout is the timeout for a request, including reading the response.
	Timeout time.Duration
	// GiveUp is how long to retry an event that the receiver keeps rejecting. When the
	// event reaches this age, it becomes a dead letter.
	GiveUp time.Duration
	// VacateDelay is how long a channel must stay without subscribers before it is reported as
	// vacated. If a subscriber returns within that time, neither event is sent.
	VacateDelay time.Duration
	// Enclose orders the member events of a channel between its channel events. The channel then
	// counts as occupied while it has members, including those in their grace period. It requires
	// a VacateDelay and a Batch of 1.
	Enclose bool
	// Format, if not nil, encodes and signs the requests. Events must then list only channel,
	// member and direct events, Batch must be 1, and Secrets is not used.
	Format Format
}

// Default values for Receiver.
const (
	DefaultBatch       = 1
	DefaultConcurrency = 8
	DefaultTimeout     = 15 * time.Second
	DefaultGiveUp      = 72 * time.Hour
)

// Standard Webhooks defines these prefixes for secrets and for signatures.
const (
	secretPrefix    = "whsec_"
	signatureScheme = "v1"
)

// NewSecret generates a random secret in the format that ParseSecret accepts.
func NewSecret() string {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	return secretPrefix + base64.StdEncoding.EncodeToString(key)
}

// ParseSecret parses a secret in the Standard Webhooks format, which is whsec_ followed by
// the base64 encoding of 24 to 64 bytes. Its errors never include the secret.
func ParseSecret(text string) ([]byte, error) {
	encoded, ok := strings.CutPrefix(strings.TrimSpace(text), secretPrefix)
	if !ok {
		return nil, errors.New("the secret must start with whsec_")
	}
	key, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return nil, errors.New("the part of the secret after whsec_ must be valid base64")
	}
	if len(key) < 24 || len(key) > 64 {
		return nil, fmt.Errorf("the secret must decode to between 24 and 64 bytes, but it decodes to %d bytes",
			len(key))
	}
	return key, nil
}

// isEventAccepted reports whether an event passes the receiver's filters.
func (r Receiver) isEventAccepted(kind, tenant string) bool {
	isKindAccepted := len(r.Events) == 0 || slices.Contains(r.Events, kind)
	return isKindAccepted && r.isTenantAccepted(tenant)
}

func (r Receiver) isTenantAccepted(tenant string) bool {
	return len(r.Tenants) == 0 || slices.Contains(r.Tenants, tenant)
}

// MemberChannels returns the patterns of the channels for which the receiver gets member
// events.
func (r Receiver) MemberChannels() []string {
	if slices.Contains(r.Events, MemberJoined) || slices.Contains(r.Events, MemberLeft) {
		return r.Channels
	}
	return nil
}

// Watches reports whether the journal must record the subscriptions to a tenant's channel for the
// receiver. Without a Format, Tenants is ignored, so that tenants can be added without a gap.
func (r Receiver) Watches(tenant, channel string) bool {
	watchesTenant := r.Format == nil || slices.Contains(r.Tenants, tenant)
	return watchesTenant && slices.ContainsFunc(r.Channels, func(p string) bool { return names.Match(p, channel) })
}

// StateChannels returns the patterns of the channels for which the receiver gets state events.
func (r Receiver) StateChannels() []string {
	if slices.Contains(r.Events, StateChanged) {
		return r.Channels
	}
	return nil
}

// WatchesState reports whether the receiver gets the state events of a tenant's channel.
func (r Receiver) WatchesState(tenant, channel string) bool {
	return len(r.StateChannels()) > 0 && r.isEventAccepted(StateChanged, tenant) && r.Watches(tenant, channel)
}

// redactedURL returns the URL without its password, path and query, for logs and status output.
func (r Receiver) redactedURL() string { return names.RedactPath(r.URL) }
