package otlp

import (
	"hawser/actors/ports"
	otlpv1 "hawser/proto/otlp/v1"
)

// router makes spans of calls that have a route.
type router struct {
	ports.Router
	telemetry *Telemetry
}

// Router returns r with spans. Without spans it is r.
func (t *Telemetry) Router(r ports.Router) ports.Router {
	if r == nil || !t.traces() {
		return r
	}
	return router{r, t}
}

// Call implements actors.Router. The span ends with the last answer.
func (r router) Call(c ports.Call) bool {
	s := r.telemetry.start(c.Trace, "rpc", otlpv1.Span_KIND_CLIENT)
	if s.telemetry == nil {
		return r.Router.Call(c)
	}
	answer := c.Answer
	c.Trace, c.Answer = s.carrier(), func(a ports.Answer) {
		if !a.More {
			s.end(a.Err, text(keyTenant, c.Tenant), text("rpc.method", c.Method), text(keySession, c.Session))
		}
		answer(a)
	}
	return r.Router.Call(c)
}
