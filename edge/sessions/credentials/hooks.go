package credentials

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"hawser/actors/ports"
	"hawser/cluster/tenants"
	"hawser/edge/backend/hooks"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/support/status"
)

// These limits apply to the hooks of one tenant on one node.
const (
	maxHookRequests   = 128 // in flight
	maxHookCacheBytes = 2 << 20
)

var (
	_ ports.Decider = (*Store)(nil)
	_ ports.Tenants = (*Store)(nil)

	_ ports.CredentialHeaders = (*Store)(nil)
)

var errNoHook = status.Temporary(status.Unavailable, "no hook is configured to authorize this request")

// Hooks describes the node-wide hooks and the dependencies of the tenants' hooks.
type Hooks struct {
	// Shared serves the tenants that have no hooks of their own. It is nil if hooks.url is not set.
	Shared *hooks.Client
	// Connect is true if Shared approves logins.
	Connect bool
	// Path returns the client for a raw path's own hooks, or nil. It takes the place of Shared. The
	// field may be nil.
	Path func(rawPath string) *hooks.Client
	// PathClients lists the clients that Path can return.
	PathClients []*hooks.Client
	// Base is the configuration of Shared. It also supplies Timeout, Claims and ClaimFilter to the client
	// of each tenant.
	Base     hooks.Config
	Recorder hooks.Recorder
	// Log must suppress repeated lines.
	Log *slog.Logger
	// NewReporter returns the function that logs the failures of a tenant's hooks.
	NewReporter func(tenant, url string) func(error)
}

// SetHooks replaces the node-wide hooks, and takes ownership of their clients. Requests in progress
// continue with the old settings. SetHooks must first be called before any client connects.
func (s *Store) SetHooks(h Hooks) {
	for _, client := range s.hooks.Swap(&h).Clients() {
		if !slices.Contains(h.Clients(), client) {
			s.retire(client)
		}
	}
}

// Clients returns the clients of the node-wide hooks and of the paths.
func (h *Hooks) Clients() []*hooks.Client {
	if h.Shared == nil {
		return h.PathClients
	}
	return append([]*hooks.Client{h.Shared}, h.PathClients...)
}

// pathClient returns the client for a raw path's own hooks, or nil. A tenant's own hooks take
// precedence, because its clients' credentials and messages must not reach the operator's backend.
func (h *Hooks) pathClient(e *entry, rawPath string) *hooks.Client {
	if rawPath == "" || h.Path == nil || e.hooks != nil {
		return nil
	}
	return h.Path(rawPath)
}

// PathHeaders returns the handshake headers that a path's own connect hook receives, given hooks.headers.
func PathHeaders(listed []string) []string {
	if slices.ContainsFunc(listed, isAuthorization) {
		return listed
	}
	return append(slices.Clone(listed), "Authorization")
}

func isAuthorization(header string) bool { return strings.EqualFold(header, "Authorization") }

// hookEndpoint creates the client for a tenant's hooks when it is first needed.
type hookEndpoint struct {
	tenant   string
	settings tenants.Hooks

	mu     sync.Mutex
	client *hooks.Client // guarded by mu; nil until the first request
	closed bool          // guarded by mu
}

// open returns the client, or nil if the endpoint cannot be used. If the timeout has changed, it also
// returns the previous client, which the caller must retire.
func (e *hookEndpoint) open(h *Hooks) (client, replaced *hooks.Client) {
	e.mu.Lock()
	defer e.mu.Unlock()
	isCurrent := e.client != nil && e.client.Timeout() == h.Base.Timeout
	if e.closed || isCurrent {
		return e.client, nil
	}
	own, log := e.settings, h.Log.With("tenant", e.tenant)
	if _, overNATS := hooks.Subject(own.URL); overNATS { // Tenant.Validate rejects such a URL
		return nil, nil
	}
	replaced = e.client
	var err error
	e.client, err = hooks.New(hooks.Config{
		URL:         own.URL,
		Token:       own.Token.Reveal(),
		Headers:     own.Headers,
		Methods:     own.RPC,
		MaxInFlight: maxHookRequests,
		CacheBytes:  maxHookCacheBytes,
		Timeout:     h.Base.Timeout,
		Claims:      h.Base.Claims,
		ClaimFilter: h.Base.ClaimFilter,
		Log:         log,
	}, h.Recorder, h.NewReporter(e.tenant, own.URL))
	if err != nil {
		log.Error("the hook settings of a tenant are invalid; its hook requests fail", "err", err)
	}
	return e.client, replaced
}

// existingClient returns the client, or nil if none has been created.
func (e *hookEndpoint) existingClient() *hooks.Client {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.client
}

// seal prevents the creation of a client, and returns the existing client or nil.
func (e *hookEndpoint) seal() *hooks.Client {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.closed = true
	return e.client
}

// retire closes a client that is no longer configured, after its requests have
// had time to complete.
func (s *Store) retire(client *hooks.Client) {
	if client == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		client.Close()
		return
	}
	s.retiring.Go(func() {
		defer client.Close()
		timer := time.NewTimer(3 * client.Timeout()) // a request may spend two timeouts in the queue
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-s.closing:
		}
	})
}

// CloseHooks fails the hook requests that are in progress, and waits for them.
func (s *Store) CloseHooks() {
	s.mu.Lock()
	if !s.closed {
		s.closed = true
		close(s.closing)
	}
	s.mu.Unlock()
	for _, e := range s.current.Load().byName {
		if e.hooks == nil {
			continue
		}
		if client := e.hooks.seal(); client != nil {
			client.Close()
		}
	}
	for _, client := range s.hooks.Load().Clients() {
		client.Close()
	}
	s.retiring.Wait()
}

// clientOf returns the hook client for a tenant, or nil if there is none. The path is empty unless it is raw.
func (s *Store) clientOf(e *entry, h *Hooks, rawPath string) *hooks.Client {
	if e.hooks == nil {
		return cmp.Or(h.pathClient(e, rawPath), h.Shared)
	}
	client, replaced := e.hooks.open(h)
	s.retire(replaced)
	return client
}

// HasHooks reports whether any hook may have approved a request of the tenant.
func (s *Store) HasHooks(tenant string) bool {
	return len(s.hooks.Load().Clients()) > 0 || s.find(tenant).hooks != nil
}

// HasMessageHook reports whether a backend receives the messages of a tenant's clients on a raw path.
func (s *Store) HasMessageHook(tenant, rawPath string) bool {
	return s.clientOf(s.find(tenant), s.hooks.Load(), rawPath) != nil
}

// ConnectHook implements ports.Tenants.
func (s *Store) ConnectHook(tenant, rawPath string) ports.ConnectHook {
	return s.hooks.Load().connectHookOf(s.find(tenant), rawPath)
}

func (h *Hooks) connectHookOf(e *entry, rawPath string) ports.ConnectHook {
	switch {
	case e.hooks != nil && e.hooks.settings.Connect:
		return ports.ConnectHookIdentifies
	case e.hooks != nil, !h.Connect && h.pathClient(e, rawPath) == nil:
		return ports.ConnectHookOff
	case e.keys != nil: // a cookie for the operator's backend must not replace the tenant's token
		return ports.ConnectHookApproves
	}
	return ports.ConnectHookIdentifies
}

// Connect implements ports.Decider. The settings may have changed since the handshake.
func (s *Store) Connect(l ports.LoginRequest, done func(ports.Identity, error)) {
	e, h := s.find(l.Tenant), s.hooks.Load()
	client := s.clientOf(e, h, l.RawPath())
	if client == nil || h.connectHookOf(e, l.RawPath()) == ports.ConnectHookOff {
		done(ports.Identity{}, errNoHook)
		return
	}
	headers := h.headersOf(e, l.RawPath())
	l.Header = maps.Clone(l.Header)
	maps.DeleteFunc(l.Header, func(name, _ string) bool { return !slices.Contains(headers, name) })
	client.Connect(l, done)
}

func (h *Hooks) headersOf(e *entry, rawPath string) []string {
	switch {
	case e.hooks != nil:
		return e.hooks.settings.Headers
	case h.pathClient(e, rawPath) != nil:
		return PathHeaders(h.Base.Headers)
	}
	return h.Base.Headers
}

// CredentialHeader implements ports.CredentialHeaders.
func (s *Store) CredentialHeader(tenant, rawPath string) string {
	for _, name := range s.hooks.Load().headersOf(s.find(tenant), rawPath) {
		if isAuthorization(name) {
			return name
		}
	}
	return ""
}

// Decide implements ports.Decider.
func (s *Store) Decide(q ports.DecisionRequest, done func([]byte, error)) {
	if client := s.clientOf(s.find(q.Tenant), s.hooks.Load(), ""); client != nil {
		client.Decide(q, done)
	} else {
		done(nil, errNoHook)
	}
}

// Call sends a client's RPC to its tenant's rpc hook, as described for hooks.Client.Call.
func (s *Store) Call(call ports.Call) bool {
	client := s.clientOf(s.find(call.Tenant), s.hooks.Load(), "")
	return client != nil && client.Call(call)
}

// Message sends a raw client's message to its tenant's hook, as described for hooks.Client.Message.
func (s *Store) Message(m *appv1.MessageHook, done func(*appv1.MessageAnswer, error)) {
	if client := s.clientOf(s.find(m.Tenant), s.hooks.Load(), m.Path); client != nil {
		client.Message(m, done)
	} else {
		done(nil, errNoHook)
	}
}

// Invalidate removes cached decisions, as described for hooks.Client.Invalidate.
func (s *Store) Invalidate(tenant, user, session string) {
	for _, client := range s.hooks.Load().Clients() {
		client.Invalidate(tenant, user, session)
	}
	if own := s.find(tenant).hooks; own != nil {
		if client := own.existingClient(); client != nil {
			client.Invalidate(tenant, user, session)
		}
	}
}
