package pusher

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"sync/atomic"
)

// DefaultMaxEventBytes is the size limit that Pusher's service applies to the data of an event.
const DefaultMaxEventBytes = 10 << 10

// App holds the credentials and settings of one application. No two apps have the same ID, key
// or tenant.
type App struct {
	ID     string // identifies the app in the paths of the HTTP API
	Key    string // public; identifies the app in the WebSocket URL and in signatures
	Secret string
	Tenant string
	// PreviousSecret, if not empty, also verifies signatures.
	PreviousSecret string
	// ClientEvents allows clients to send events to their private and presence channels.
	ClientEvents bool
	// MaxEventBytes limits the size of an event's data.
	MaxEventBytes int
	// SubscriptionCount enables the event that reports the number of subscribers.
	SubscriptionCount bool
}

// Sign returns the hex-encoded HMAC-SHA256 of a message.
func (a *App) Sign(message []byte) string { return hex.EncodeToString(digest(a.Secret, message)) }

// Verify reports whether signature is the result of Sign for the message, with the current or the
// previous secret. The comparison takes constant time.
func (a *App) Verify(message []byte, signature string) bool {
	got, err := hex.DecodeString(signature)
	return err == nil && (hmac.Equal(got, digest(a.Secret, message)) || a.PreviousSecret != "" && hmac.Equal(got, digest(a.PreviousSecret, message)))
}

func digest(secret string, message []byte) []byte {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write(message)
	return mac.Sum(nil)
}

// Apps holds the current apps of a node. The zero value is empty. Apps is safe for concurrent
// use. Callers must not modify the apps that it returns.
type Apps struct {
	// IsLoading, if not nil, reports whether the node may still lack some apps. It must be set before use.
	IsLoading func() bool

	current atomic.Pointer[appIndex]
}

type appIndex struct {
	counts                bool // some app has SubscriptionCount
	byID, byKey, byTenant map[string]*App
}

// Set replaces all apps.
func (a *Apps) Set(apps []App) {
	n := len(apps)
	x := &appIndex{byID: make(map[string]*App, n), byKey: make(map[string]*App, n), byTenant: make(map[string]*App, n)}
	for _, app := range apps {
		x.counts = x.counts || app.SubscriptionCount
		x.byID[app.ID], x.byKey[app.Key], x.byTenant[app.Tenant] = &app, &app, &app
	}
	a.current.Store(x)
}

var noApps appIndex

func (a *Apps) index() *appIndex {
	if x := a.current.Load(); x != nil {
		return x
	}
	return &noApps
}

// Len returns the number of apps.
func (a *Apps) Len() int { return len(a.index().byID) }

// MayBeIncomplete reports whether an unknown app may become known in a moment.
func (a *Apps) MayBeIncomplete() bool { return a.IsLoading != nil && a.IsLoading() }

// HasSubscriptionCount reports whether any app has enabled SubscriptionCount.
func (a *Apps) HasSubscriptionCount() bool { return a.index().counts }

// ByID returns the app with the given ID, or nil.
func (a *Apps) ByID(id string) *App { return a.index().byID[id] }

// ByKey returns the app with the given key, or nil.
func (a *Apps) ByKey(key string) *App { return a.index().byKey[key] }

// ByTenant returns the app of the given tenant, or nil.
func (a *Apps) ByTenant(tenant string) *App { return a.index().byTenant[tenant] }
