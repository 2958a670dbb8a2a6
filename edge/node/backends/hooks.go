package backends

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/status"
	"hawser/edge/auth"
	"hawser/edge/backend/hooks"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/protocols/raw"
	"hawser/edge/sessions/credentials"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
	"hawser/proto/support/conditions"
)

// HooksDeps holds the dependencies of Hooks.
type HooksDeps struct {
	Fabric      *fabric.Fabric
	Verifier    *auth.Verifier
	Credentials *credentials.Store
	// Claims returns the private claims of a session's user.
	Claims func(session string) []byte
}

// Hooks sends the requests to the node-wide hooks, and to the hooks of raw paths and registered tenants.
type Hooks struct {
	env     component.Env
	deps    HooksDeps
	current atomic.Pointer[nodeWideHooks]
}

// nodeWideHooks is immutable.
type nodeWideHooks struct {
	settings config.Hooks
	client   *hooks.Client // nil if hooks.url is not set
	// byPathURL holds the clients for the raw paths that have their own hooks.
	byPathURL map[string]*hooks.Client
}

func (h *nodeWideHooks) pathURLs() []string { return slices.Sorted(maps.Keys(h.byPathURL)) }

var (
	_ component.Stager          = (*Hooks)(nil)
	_ component.Closer          = (*Hooks)(nil)
	_ component.TroubleReporter = (*Hooks)(nil)
	_ component.LinkDescriber   = (*Hooks)(nil)
)

// OpenHooks creates the clients for hooks.url and for the hooks of raw paths, and prepares the hooks
// of the tenants.
func OpenHooks(env component.Env, deps HooksDeps) (*Hooks, error) {
	hk := &Hooks{env: env, deps: deps}
	hk.current.Store(new(nodeWideHooks))
	change, err := hk.Stage(env.Config())
	if err != nil {
		return nil, err
	}
	return hk, change.Commit()
}

// Stage implements component.Stager. Unchanged hooks keep their connections and their cached decisions.
func (hk *Hooks) Stage(next config.Config) (component.Change, error) {
	h, before := next.Hooks, hk.current.Load()
	staged := &nodeWideHooks{settings: h, byPathURL: map[string]*hooks.Client{}}
	kept := new(nodeWideHooks)
	if reflect.DeepEqual(before.settings, h) {
		kept = before
	}
	var created []*hooks.Client
	var errs []error
	open := func(existing *hooks.Client, url string, headers []string) *hooks.Client {
		if existing != nil || url == "" {
			return existing
		}
		c := hk.clientConfig(h)
		c.URL, c.Headers = url, headers
		client, err := hk.newClient(c, h.Outage)
		errs = append(errs, err)
		if err == nil {
			created = append(created, client)
		}
		return client
	}
	staged.client = open(kept.client, h.URL, h.Headers)
	for _, url := range next.PathHookURLs() {
		staged.byPathURL[url] = open(kept.byPathURL[url], url, credentials.PathHeaders(h.Headers))
	}
	discard := func() {
		if hk.current.Load() == staged {
			return
		}
		for _, client := range created {
			client.Close()
		}
	}
	if err := errors.Join(errs...); err != nil {
		discard()
		return component.Change{}, err
	}
	return component.Change{Discard: discard, Commit: func() error {
		hk.commit(staged, rawPathsOf(next))
		return nil
	}}, nil
}

func (hk *Hooks) commit(next *nodeWideHooks, paths raw.Paths) {
	hk.current.Store(next)
	base := hk.clientConfig(next.settings)
	hk.deps.Credentials.SetHooks(credentials.Hooks{
		Shared:      next.client,
		Connect:     next.settings.Connect,
		Path:        func(rawPath string) *hooks.Client { return next.byPathURL[paths.Find(rawPath).HookURL] },
		PathClients: slices.Collect(maps.Values(next.byPathURL)),
		Base:        base,
		Recorder:    hk.env.Metrics,
		Log:         base.Log,
		NewReporter: hk.newTenantHookReporter,
	})
}

func (hk *Hooks) clientConfig(h config.Hooks) hooks.Config {
	return hooks.Config{
		URL:         h.URL,
		Token:       h.Token.Reveal(),
		Timeout:     h.Timeout,
		MaxInFlight: h.MaxInFlight,
		AllowOutage: h.Outage == config.AllowOutage,
		RequestNATS: hk.requestHookOverNATS,
		Headers:     h.Headers,
		Methods:     h.RPC,
		ClaimFilter: hk.deps.Verifier,
		Log:         hk.env.Conditions.Slog(),
		Claims:      hk.deps.Claims,
	}
}

func (hk *Hooks) newClient(c hooks.Config, outage string) (*hooks.Client, error) {
	failing := hk.env.Conditions.New(conditions.Kind{
		Began: "hook requests are failing",
		Over:  "hook requests are no longer failing",
		Quiet: time.Minute,
	}, "url", names.RedactURLs(c.URL), "outage", outage)
	return hooks.New(c, hk.env.Metrics, func(err error) { failing.Report(err) })
}

// Troubles implements component.TroubleReporter.
func (hk *Hooks) Troubles(now time.Time) []*clusterv1.Trouble {
	if err := hk.hookTrouble(now); err != nil {
		return []*clusterv1.Trouble{{
			What:    "hook requests are failing: " + err.Error(),
			Runbook: "hooks-are-failing",
		}}
	}
	return nil
}

// DescribeLinks implements component.LinkDescriber.
func (hk *Hooks) DescribeLinks(a *clusterv1.LinksAnswer) {
	h := hk.current.Load()
	own, ofPaths := names.RedactURLs(h.settings.URL), names.RedactURLs(strings.Join(h.pathURLs(), ", "))
	a.Hooks = cmp.Or(own, a.Hooks, ofPaths) // a protocol may have named its proxies
	if err := hk.hookTrouble(time.Now()); err != nil {
		a.HooksTrouble = err.Error()
	}
}

// Close cancels the hook requests in progress. It must be called while the actors can
// still receive the results.
func (hk *Hooks) Close(context.Context) error {
	hk.deps.Credentials.CloseHooks()
	return nil
}

// newTenantHookReporter returns the function that logs the failures of a tenant's own hooks.
func (hk *Hooks) newTenantHookReporter(tenant, url string) func(error) {
	failing := hk.env.Conditions.New(conditions.Kind{
		Began: "requests to a tenant's hooks are failing",
		Over:  "requests to a tenant's hooks are no longer failing",
		Quiet: time.Minute,
	},
		"tenant", tenant, "url", names.RedactURLs(url))
	return func(err error) { failing.Report(err) }
}

// requestHookOverNATS sends a hook request over NATS. It implements hooks.NATSRequestFunc.
func (hk *Hooks) requestHookOverNATS(subject, trace string, data []byte, done func([]byte, error)) {
	hk.deps.Fabric.RequestBackend(subject, trace, data, func(reply []byte, err error) {
		done(reply, classifyNATSError(err))
	})
}

// classifyNATSError distinguishes errors that originated on this node from errors that the
// hook service returned. The code alone is not enough, because several local errors also
// use code 503. In particular, a full queue must not be treated as an outage of the hook
// service, because clients can fill the queue.
func classifyNATSError(err error) error {
	e, ok := errors.AsType[*status.Error](err)
	if !ok || e.FromService || e.Code == status.CodeTooLarge {
		return err
	}
	reason := hooks.Invalid
	switch {
	case e == status.ErrRequestsFull, e == status.ErrPublishFull, e == status.ErrStopping:
		reason = hooks.Busy
	case e == status.ErrDown:
		reason = hooks.Unreachable
	case e.Code == status.CodeUnavailable: // no service is subscribed to the NATS subject
		reason = hooks.Unavailable
	case e.Code == status.CodeTimeout:
		reason = hooks.Timeout
	}
	return &hooks.Failure{Reason: reason, Err: errors.New(e.Message)}
}

// hookTrouble returns a recent error if hook requests are failing, and nil otherwise.
func (hk *Hooks) hookTrouble(now time.Time) error {
	h := hk.current.Load()
	for _, url := range h.pathURLs() {
		if err := h.byPathURL[url].RecentFailure(now); err != nil {
			return fmt.Errorf("%s: %w", names.RedactURLs(url), err)
		}
	}
	if h.client == nil {
		return nil
	}
	return h.client.RecentFailure(now)
}
