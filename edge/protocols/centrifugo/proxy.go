package centrifugo

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/centrifugal/protocol"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/edge/protocols/centrifugo/centrifugoproxy"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/status"
)

// The session sees a proxy's decision in hawser's terms. Whatever only a Centrifugo client can
// receive, such as the exact error, is attached to the translator's call before the session responds.

var _ ports.Proxy = (*Dialect)(nil)

var errCannotExpire = status.Permanent(status.Forbidden,
	"the subscription has expired, or has an expiry time that only the Centrifugo protocol supports")

// connectID is the id of the connect call, which is always a translator's first call.
const connectID = 1

func (d *Dialect) policy() *centrifugoproxy.Policy { return &d.settings.Load().policy }

// visit calls f if the peer is a connected Centrifugo client.
func visit(p ports.Peer, f func(*translator, *ports.Translation)) {
	p(func(other ports.Translator, out *ports.Translation) {
		if t, ok := other.(*translator); ok {
			f(t, out)
		}
	})
}

// Decide implements ports.Proxy.
func (d *Dialect) Decide(p ports.Peer, q ports.DecisionRequest, done func(session.Decided)) bool {
	s, kind := d.settings.Load(), centrifugoproxy.Publish
	if q.Subscribe {
		kind = centrifugoproxy.Subscribe
	}
	if q.Tenant != s.tenant || len(q.Ops) > 0 { // a proxy cannot judge a state update
		return false
	}
	switch v, covered := s.policy.Decide(kind, q.Channel, q.User, q.IsSubscriber); {
	case v.Refusal != nil:
		done(session.Decided{Err: refuse(p, q.ID, &centrifugoproxy.Response{Error: v.Refusal})})
	case !covered, v.Ask == nil && q.Required: // the hook is the publication's destination
		return false
	case v.Ask == nil:
		done(session.Decided{})
	default:
		r := centrifugoproxy.Request{
			Client:  q.Session,
			User:    q.User,
			Channel: q.Channel,
			Payload: q.Data,
			Tenant:  q.Tenant,
			Trace:   q.Trace,
		}
		d.ask(p, v.Ask, q.ID, r, func(result *centrifugoproxy.Result, err error) {
			switch {
			case result == nil:
				done(session.Decided{Err: err})
			case q.Subscribe:
				done(d.applySubscription(p, q, result))
			default:
				done(session.Decided{Data: result.Data(), Tags: result.Tags, SkipsHistory: result.SkipHistory})
			}
		})
	}
	return true
}

func (d *Dialect) applySubscription(
	p ports.Peer,
	q ports.DecisionRequest,
	r *centrifugoproxy.Result,
) (decided session.Decided) {
	expires := expiryOf(r.ExpireAt)
	if !expires.IsZero() {
		decided.Err = errCannotExpire
	}
	visit(p, func(t *translator, out *ports.Translation) {
		if !expires.IsZero() && !expires.After(out.Now) {
			return
		}
		decided.Err = nil
		if c := t.findCall(q.ID); c != nil && c.subscribe != nil {
			c.answer, c.subscribe.terms.user, c.subscribe.terms.expires = r.Data(), q.User, unixMilli(expires)
			decided.Permit = &session.Permit{Data: d.compactInfo(r.Info(), false)}
		}
	})
	return decided
}

// Call implements ports.Proxy.
func (d *Dialect) Call(p ports.Peer, c ports.Call) bool {
	if len(d.policy().Proxies) == 0 {
		return false
	}
	var method *string
	visit(p, func(t *translator, _ *ports.Translation) {
		if known := t.findCall(c.ID); known != nil {
			method = known.method
		}
	})
	if method == nil {
		return false
	}
	r := centrifugoproxy.Request{
		Client:  c.Session,
		User:    c.User,
		Method:  *method,
		Payload: c.Data,
		Tenant:  c.Tenant,
		Trace:   c.Trace,
	}
	d.ask(p, d.policy().FindRPC(*method), c.ID, r, func(result *centrifugoproxy.Result, err error) {
		c.Respond(ports.Response{Data: cmp.Or(result, new(centrifugoproxy.Result)).Data(), Err: err})
	})
	return true
}

// outageError marks a request on which the backend has not decided.
type outageError struct{ error }

func (e outageError) Unwrap() error { return e.error }

// ask sends a request for the call with the given id. The result is nil after an error, and also if
// the backend has approved without a result.
func (d *Dialect) ask(
	p ports.Peer,
	proxy *centrifugoproxy.Proxy,
	id uint32,
	r centrifugoproxy.Request,
	done func(*centrifugoproxy.Result, error),
) {
	if proxy == nil || r.Tenant != d.tenant() {
		done(nil, errNoProxy)
		return
	}
	r.Protocol = "json"
	visit(p, func(t *translator, _ *ports.Translation) {
		r.Caller = t.caller()
		if !t.dialect.protocol.Text() {
			r.Protocol = "protobuf"
		}
		if c := t.findCall(id); c != nil && c.kind == kindSubscribe {
			r.Payload = c.data
		}
		if proxy.Kind == centrifugoproxy.Connect && t.phase == phaseConnecting {
			r.Channels = slices.Sorted(maps.Keys(t.work.opening.positions))
		}
	})
	proxy.Send(r, func(response *centrifugoproxy.Response, err error) {
		switch {
		case err != nil:
			done(nil, outageError{err})
		case response.IsRefusal():
			done(nil, status.Denial(refuse(p, id, response)))
		default:
			for _, name := range response.Result.IgnoredFields() {
				d.settings.Load().log.Warn(`a Centrifugo proxy has set "`+name+
					`", which has no effect; the channel's rule applies`,
					"proxy", proxy.Kind)
			}
			done(response.Result, nil)
		}
	})
}

// refuse passes a refusal to a Centrifugo client unchanged. It returns the error for the session,
// which is also what the clients of other protocols receive.
func refuse(p ports.Peer, id uint32, r *centrifugoproxy.Response) status.Error {
	e, disconnect := r.Error, r.Disconnect
	if disconnect != nil {
		e = &centrifugoproxy.Error{Message: disconnect.Reason, Temporary: disconnect.Reconnects()}
	}
	visit(p, func(t *translator, out *ports.Translation) {
		switch c := t.findCall(id); {
		case t.phase == phaseClosing:
		case disconnect != nil:
			if t.phase == phaseOpen { // otherwise, the failed login closes the connection
				out.Close = cause.Kicked
			}
			t.takeCall(id)
			t.phase = phaseClosing
			t.ensureWork().farewell = clipReason(ports.Farewell{
				Code:   uint16(disconnect.Code),
				Reason: disconnect.Reason,
			})
		case c != nil:
			c.refusal = &protocol.Error{Code: cmp.Or(e.Code, errorInternal), Message: e.Message, Temporary: e.Temporary}
		}
	})
	switch message := cmp.Or(e.Message, "the application refused the request"); {
	case e.Temporary || e.Code == errorInternal:
		return status.Temporary(status.Unavailable, message)
	case e.Code >= firstApplicationCode:
		return status.Permanent(e.Code, message)
	case e.Code == errorUnknownChannel:
		return status.Permanent(http.StatusNotFound, message)
	default:
		return status.Permanent(status.Forbidden, message)
	}
}

// errorFor returns the error with which the call fails.
func (c *call) errorFor(e *clientv1.Error) *protocol.Error {
	switch {
	case c.refusal != nil:
		return c.refusal
	case c.method != nil && e.Code == status.Unavailable: // Centrifugo reports a failed proxy as an internal error
		return &protocol.Error{Code: errorInternal, Message: e.Message, Temporary: true}
	}
	return errorOf(c.kind, e)
}

// explanationTime is how long the argument of ExplainClose waits for its disconnect.
const explanationTime = 30 * time.Second

// ExplainClose implements ports.Proxy.
func (*Dialect) ExplainClose(p ports.Peer, f ports.Farewell) {
	visit(p, func(t *translator, out *ports.Translation) {
		if centrifugoproxy.IsCloseCode(uint32(f.Code)) {
			t.ensureWork().explanation = &explanation{*clipReason(f), out.Now.Add(explanationTime)}
		}
	})
}

// explanation is the farewell for a disconnect that the backend has announced.
type explanation struct {
	ports.Farewell
	until time.Time
}

func (t *translator) isExplained(now time.Time) bool {
	return t.work != nil && t.work.explanation != nil && now.Before(t.work.explanation.until)
}

func clipReason(f ports.Farewell) *ports.Farewell {
	f.Reason = strings.ToValidUTF8(f.Reason[:min(len(f.Reason), maxReasonBytes)], "")
	return &f
}
