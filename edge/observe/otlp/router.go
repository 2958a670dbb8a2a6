package otlp

import (
	"hawser/actors/ports"
	otlpv1 "hawser/proto/otlp/v1"
)

// router wraps a ports.Router and records spans for routed RPCs.
type router struct {
	ports.Router
	telemetry *Telemetry
}

// Router returns a wrapper around r that records spans. It returns r unchanged if r is nil
// or tracing is disabled.
func (t *Telemetry) Router(r ports.Router) ports.Router {
	if r == nil || !t.tracingEnabled() {
		return r
	}
	return router{r, t}
}

// Call implements ports.Router. The span ends with the final response.
func (r router) Call(c ports.Call) bool {
	s := r.telemetry.startSpan(c.Trace, "rpc", otlpv1.Span_KIND_CLIENT)
	if s.telemetry == nil {
		return r.Router.Call(c)
	}
	answer := c.Respond
	c.Trace, c.Respond = s.carrier(), func(a ports.Response) {
		if !a.More {
			s.end(a.Err, stringAttr(keyTenant, c.Tenant), stringAttr("rpc.method", c.Method), stringAttr(keySession, c.Session))
		}
		answer(a)
	}
	return r.Router.Call(c)
}
