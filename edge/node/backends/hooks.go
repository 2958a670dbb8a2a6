package backends

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/status"
	"hawser/edge/auth"
	"hawser/edge/backend/hooks"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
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

// Hooks sends the requests to the node-wide hooks and to the hooks of the registered tenants.
type Hooks struct {
	env     component.Env
	deps    HooksDeps
	current atomic.Pointer[nodeWideHooks]
}

// nodeWideHooks is immutable.
type nodeWideHooks struct {
	settings config.Hooks
	client   *hooks.Client // nil if hooks.url is not set
}

var (
	_ component.Stager          = (*Hooks)(nil)
	_ component.Closer          = (*Hooks)(nil)
	_ component.TroubleReporter = (*Hooks)(nil)
	_ component.LinkDescriber   = (*Hooks)(nil)
)

// OpenHooks creates the client for the node-wide hooks if hooks.url is set, and prepares the hooks
// of the tenants.
func OpenHooks(env component.Env, deps HooksDeps) (*Hooks, error) {
	hk := &Hooks{env: env, deps: deps}
	change, err := hk.prepareHooks(env.Config().Hooks)
	if err != nil {
		return nil, err
	}
	return hk, change.Commit()
}

// Stage implements component.Stager. Unchanged hooks keep their connections and their cached decisions.
func (hk *Hooks) Stage(next config.Config) (component.Change, error) {
	if reflect.DeepEqual(hk.current.Load().settings, next.Hooks) {
		return component.Change{}, nil
	}
	return hk.prepareHooks(next.Hooks)
}

func (hk *Hooks) prepareHooks(h config.Hooks) (change component.Change, err error) {
	env, deps, next := hk.env, hk.deps, &nodeWideHooks{settings: h}
	c := hooks.Config{
		URL:         h.URL,
		Token:       h.Token.Reveal(),
		Timeout:     h.Timeout,
		MaxInFlight: h.MaxInFlight,
		AllowOutage: h.Outage == config.AllowOutage,
		RequestNATS: hk.requestHookOverNATS,
		Headers:     h.Headers,
		Methods:     h.RPC,
		ClaimFilter: deps.Verifier,
		Log:         env.Conditions.Slog(),
		Claims:      deps.Claims,
	}
	if h.URL != "" {
		failing := env.Conditions.New(conditions.Kind{Began: "hook requests are failing", Over: "hook requests are no longer failing", Quiet: time.Minute},
			"url", names.RedactURLs(h.URL), "outage", h.Outage)
		if next.client, err = hooks.New(c, env.Metrics, func(err error) { failing.Report(err) }); err != nil {
			return change, err
		}
		change.Discard = func() {
			if hk.current.Load() != next {
				next.client.Close()
			}
		}
	}
	change.Commit = func() error {
		hk.current.Store(next)
		deps.Credentials.SetHooks(credentials.Hooks{
			Shared:      next.client,
			Connect:     h.Connect,
			Base:        c,
			Recorder:    env.Metrics,
			Log:         c.Log,
			NewReporter: hk.newTenantHookReporter,
		})
		return nil
	}
	return change, nil
}

// Troubles implements component.TroubleReporter.
func (hk *Hooks) Troubles(now time.Time) []*clusterv1.Trouble {
	if err := hk.hookTrouble(now); err != nil {
		return []*clusterv1.Trouble{{What: "hook requests are failing: " + err.Error(), Runbook: "the-application-does-not-decide"}}
	}
	return nil
}

// DescribeLinks implements component.LinkDescriber.
func (hk *Hooks) DescribeLinks(a *clusterv1.LinksAnswer) {
	a.Hooks = cmp.Or(names.RedactURLs(hk.current.Load().settings.URL), a.Hooks) // a protocol may have named its proxies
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
	hk.deps.Fabric.RequestBackend(subject, trace, data, func(reply []byte, err error) { done(reply, classifyNATSError(err)) })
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
	client := hk.current.Load().client
	if client == nil {
		return nil
	}
	return client.RecentFailure(now)
}
