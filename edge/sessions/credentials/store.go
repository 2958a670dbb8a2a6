package credentials

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"hawser/cluster/tenants"
	"hawser/edge/auth"
	"hawser/edge/backend/api"
	"hawser/edge/backend/webhook"
	"hawser/edge/transport/admission"
	"hawser/proto/cause"
	"hawser/proto/names"
	"hawser/proto/support/status"
)

// Store holds the settings of all registered tenants in the form that the edge uses. It is safe
// for concurrent use.
type Store struct {
	current atomic.Pointer[snapshot]
	hooks   atomic.Pointer[Hooks] // replaced by SetHooks
	sources []WebhookSource

	mu       sync.Mutex
	closed   bool          // guarded by mu
	closing  chan struct{} // closed by CloseHooks
	retiring sync.WaitGroup
}

var _ api.Tenants = (*Store)(nil)

// snapshot is immutable.
type snapshot struct {
	set     *tenants.Set
	byName  map[string]*entry
	apiKeys map[[sha256.Size]byte]*api.Key // nil for a hash that several tenants list
}

// entry holds the converted settings of one tenant. It is immutable.
type entry struct {
	keys      *auth.Tenant // nil if the node-wide keys apply
	handshake *admission.Tenant
	apiKeys   []api.Key
	hooks     *hookEndpoint // nil if the node-wide hooks apply
	webhooks  []webhook.Receiver
}

var unregistered entry

// WebhookSource returns the webhooks that a tenant has in addition to its webhooks setting.
type WebhookSource func(*tenants.Tenant) []webhook.Receiver

// New returns a Store that follows the registry. Watchers that are added to the registry later see
// each change after the Store has applied it.
func New(r *tenants.Registry, sources ...WebhookSource) *Store {
	s := &Store{sources: sources, closing: make(chan struct{})}
	s.current.Store(&snapshot{byName: make(map[string]*entry)})
	s.hooks.Store(new(Hooks))
	r.Watch(s.apply)
	return s
}

func (s *Store) apply(old, set *tenants.Set) {
	previous := s.current.Load()
	next := &snapshot{set: set, byName: maps.Clone(previous.byName), apiKeys: make(map[[sha256.Size]byte]*api.Key)}
	var unused []*hookEndpoint
	for before, after := range tenants.Changes(old, set) {
		was, now := &unregistered, &unregistered
		if before != nil {
			was = previous.byName[before.Name]
			delete(next.byName, before.Name)
		}
		if after != nil {
			now = newEntry(after, was)
			for _, source := range s.sources {
				now.webhooks = append(now.webhooks, source(after)...)
			}
			next.byName[after.Name] = now
		}
		if was.hooks != nil && was.hooks != now.hooks {
			unused = append(unused, was.hooks)
		}
	}
	for _, e := range next.byName {
		for i := range e.apiKeys {
			k := &e.apiKeys[i]
			if _, taken := next.apiKeys[k.Hash]; taken {
				k = nil
			}
			next.apiKeys[e.apiKeys[i].Hash] = k
		}
	}
	s.current.Store(next)
	for _, h := range unused {
		s.retire(h.seal())
	}
}

// newEntry converts a tenant. It reuses the unchanged parts of the tenant's previous entry,
// because the fetched keys and the hook client depend on their identity.
func newEntry(t *tenants.Tenant, previous *entry) *entry {
	e := &entry{keys: SigningKeys(t), handshake: newHandshake(t), apiKeys: convertAPIKeys(t), hooks: previous.hooks, webhooks: convertWebhooks(t)}
	if reflect.DeepEqual(e.keys, previous.keys) {
		e.keys = previous.keys
	}
	switch {
	case t.Hooks.URL == "":
		e.hooks = nil
	case e.hooks == nil || !reflect.DeepEqual(e.hooks.settings, t.Hooks):
		e.hooks = &hookEndpoint{tenant: t.Name, settings: t.Hooks}
	}
	return e
}

func (s *Store) find(tenant string) *entry {
	if e := s.current.Load().byName[tenant]; e != nil {
		return e
	}
	return &unregistered
}

// Keys implements auth.Options.Tenant.
func (s *Store) Keys(tenant string) *auth.Tenant { return s.find(tenant).keys }

// Handshake implements admission.Config.Tenant.
func (s *Store) Handshake(tenant string) *admission.Tenant {
	if !s.current.Load().set.Known() {
		return admission.UnknownTenant
	}
	return s.find(tenant).handshake
}

// Webhooks returns a tenant's own webhooks. The caller must not modify them.
func (s *Store) Webhooks(tenant string) []webhook.Receiver { return s.find(tenant).webhooks }

// WatchesChannel reports whether a webhook of the tenant requests the events of a channel.
func (s *Store) WatchesChannel(tenant, channel string) bool {
	return slices.ContainsFunc(s.Webhooks(tenant), func(r webhook.Receiver) bool { return r.Watches(tenant, channel) })
}

// WatchesMembers reports whether a webhook of the tenant requests the member events of a channel.
func (s *Store) WatchesMembers(tenant, channel string) bool {
	return slices.ContainsFunc(s.Webhooks(tenant), func(r webhook.Receiver) bool { return len(r.MemberChannels()) > 0 && r.Watches(tenant, channel) })
}

// Registration implements auth.ResumeConfig.Registration.
func (s *Store) Registration(tenant string) int64 {
	if t := s.current.Load().set.Get(tenant); t != nil {
		return t.Created
	}
	return 0
}

// BlockCutoff implements access.Deps.BlockCutoff.
func (s *Store) BlockCutoff(tenant string) int64 {
	set := s.current.Load().set
	if set.Removed(tenant) {
		return math.MaxInt64
	}
	if t := set.Get(tenant); t != nil && t.Successor {
		return cmp.Or(t.Identity, t.Created) // a linked region may have registered the tenant and blocked its users earlier
	}
	return 0
}

// Refusal implements ports.Tenants.
func (s *Store) Refusal(tenant string) cause.Code { return refusalIn(s.current.Load().set, tenant) }

func refusalIn(set *tenants.Set, tenant string) cause.Code {
	switch t := set.Get(tenant); {
	case !set.Known():
		return cause.Overload
	case t != nil && t.IsSuspended():
		return cause.TenantSuspended
	case set.Removed(tenant):
		return cause.TenantRemoved
	}
	return 0
}

// Closures returns the tenants whose connections must be closed after a change, and the cause for
// each of them. This includes a tenant that gets its first keys, because its clients were admitted
// under the node-wide settings and could otherwise stay connected forever. It also includes a tenant
// whose signing secret has been revoked.
func Closures(old, next *tenants.Set) map[string]cause.Code {
	causes := make(map[string]cause.Code)
	for before, after := range tenants.Changes(old, next) {
		switch {
		case after == nil:
			causes[before.Name] = cause.TenantRemoved
		case after.IsSuspended() && (before == nil || !before.IsSuspended()) && causes[after.Name] == 0:
			causes[after.Name] = cause.TenantSuspended
		case old.Known() && after.Auth.HasKeys() && (before == nil || !before.Auth.HasKeys()) && causes[after.Name] == 0:
			causes[after.Name] = cause.TokenExpired
		case before != nil && revokesSecret(before.Auth, after.Auth) && causes[after.Name] == 0:
			causes[after.Name] = cause.TokenExpired
		}
	}
	for removed := range next.Tombstones() { // this node may have missed the tenant's whole life
		if !old.Removed(removed.Name) {
			causes[removed.Name] = cause.TenantRemoved
		}
	}
	return causes
}

// revokesSecret reports whether the current signing secret has become invalid without a rotation.
func revokesSecret(before, after tenants.Auth) bool {
	return before.HMACSecret != "" && before.HMACSecret != after.HMACSecret && before.HMACSecret != after.HMACPrevious
}

// FindKey implements api.Tenants.
func (s *Store) FindKey(hash [sha256.Size]byte) *api.Key { return s.current.Load().apiKeys[hash] }

// APIKeys returns the API keys of all registered tenants, in no particular order.
func (s *Store) APIKeys() (all []api.Key) {
	for _, e := range s.current.Load().byName {
		all = append(all, e.apiKeys...)
	}
	return all
}

// CheckTenant implements api.Tenants.
func (s *Store) CheckTenant(tenant string) error {
	set := s.current.Load().set
	switch refusalIn(set, tenant) {
	case 0:
		return nil
	case cause.TenantRemoved:
		return api.NewError(status.Forbidden, fmt.Sprintf("tenant %q has been removed", names.Clip(tenant)))
	case cause.TenantSuspended:
		message := fmt.Sprintf("tenant %q is suspended", names.Clip(tenant))
		if reason := set.Get(tenant).Reason; reason != "" {
			message += ": " + reason
		}
		return api.NewError(status.Forbidden, message)
	}
	return api.NewError(status.Unavailable, "this node has not received the list of tenants yet; retry, or send the call to another node")
}
