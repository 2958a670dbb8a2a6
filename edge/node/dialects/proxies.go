package dialects

import (
	"cmp"
	"context"
	"time"

	"hawser/edge/node/component"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

var (
	_ component.Closer        = (*Protocols)(nil)
	_ component.LinkDescriber = (*Protocols)(nil)
)

func (ps *Protocols) newProxyReporter(url string) func(error) {
	failing := ps.env.Conditions.New(conditions.Kind{Began: "proxy requests are failing", Over: "proxy requests are no longer failing", Quiet: time.Minute}, "url", url)
	return func(err error) { failing.Report(err) }
}

func (ps *Protocols) proxyTroubles(now time.Time) (all []*clusterv1.Trouble) {
	for _, s := range ps.services {
		if s.ProxyFailure == nil {
			continue
		}
		if err := s.ProxyFailure(now); err != nil {
			all = append(all, &clusterv1.Trouble{What: "proxy requests are failing: " + err.Error(), Runbook: "hooks-are-failing"})
		}
	}
	return all
}

// DescribeLinks implements component.LinkDescriber. The proxies and the hooks appear as one backend.
func (ps *Protocols) DescribeLinks(a *clusterv1.LinksAnswer) {
	for _, s := range ps.services {
		if s.Proxies == nil {
			continue
		}
		a.Hooks = cmp.Or(a.Hooks, s.Proxies())
		if err := s.ProxyFailure(time.Now()); err != nil {
			a.HooksTrouble = err.Error()
		}
	}
}

// Close cancels the requests to proxies. It must be called while the actors can still receive the results.
func (ps *Protocols) Close(context.Context) error {
	for _, s := range ps.services {
		if s.Close != nil {
			s.Close()
		}
	}
	return nil
}
