package fabric

import (
	"cmp"
	"time"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/claims"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/support/conditions"
	"hawser/proto/trace"
)

// This file contains the messages from clients to backends.

// headerTenant carries the client's tenant when the subject does not include it.
const headerTenant = "Hw-Tenant"

// PublishApp sends a client's publication to the backend, with the user ID and session ID
// in NATS headers. It copies the data. The done callback is called once, with nil or a
// *status.Error, and must not block. The error has code 503 if no backend is subscribed.
func (f *Fabric) PublishApp(tenant string, p *clientv1.Publication, session string, done func(error)) {
	subject, bad := bus.ChannelSubject(f.endpoint.Subjects.In, tenant, p.Channel)
	from := p.Sender
	if bad == nil {
		bad = bus.CheckSender(from.GetUser(), session)
	}
	if bad != nil {
		done(bad)
		return
	}
	o := f.withClaims(bus.Outgoing{
		Subject: subject,
		User:    from.GetUser(),
		Claims:  string(from.GetClaims()),
		Tags:    bus.WriteTags(p.Tags),
		Event:   p.Event,
		Exclude: p.ExcludeSession,
		Session: session,
		Trace:   trace.Join(p.Traceparent, p.Tracestate),
		Data:    p.Data,
	})
	f.endpoint.Requests.Deliver(o, time.Now(), func(err error) {
		if err == status.ErrNoSubscriber {
			f.endpoint.Log.Warn(
				"rejecting client publications because no backend is subscribed to their NATS subject; "+
					"start the backend, or set the channel rule's publish_to to \"channel\" or \"hook\"",
				conditions.Detail("subject", subject))
		}
		done(err)
	})
}

// Request calls a service method, such as "billing.quote". It copies data. The done
// callback is called once, with the response or a *status.Error, and must not block.
func (f *Fabric) Request(tenant, method, user, session, path, trace string, data []byte, done func([]byte, error)) {
	subject, bad := bus.JoinSubject(f.endpoint.Subjects.Rpc, tenant, method, names.CheckMethod)
	if bad == nil {
		bad = bus.CheckSender(user, session)
	}
	if bad != nil {
		done(nil, bad)
		return
	}
	f.endpoint.Requests.SendTo(subject, f.withClaims(bus.Outgoing{
		Subject: subject,
		User:    user,
		Session: session,
		Path:    path,
		Trace:   trace,
		Data:    data,
	}), method, time.Now(), done)
}

// RequestTo is like Request, but uses a subject chosen by the backend. The caller is
// responsible for validating the subject.
func (f *Fabric) RequestTo(subject, tenant, user, session, path, trace string, data []byte, done func([]byte, error)) {
	if bad := bus.CheckSender(user, session); bad != nil {
		done(nil, status.OrNil(bad))
		return
	}
	o := f.withClaims(bus.Outgoing{
		Subject: subject,
		User:    user,
		Session: session,
		Path:    path,
		Trace:   trace,
		Data:    data,
	})
	o.AddHeader(headerTenant, tenant)
	f.endpoint.Requests.SendTo(subject, o, subject, time.Now(), done)
}

// RequestBackend sends a request to a backend on a subject chosen by that backend. The
// trace parameter is the encoded trace context, or "" if the request is not traced.
// RequestBackend copies data and calls done as described for Request.
func (f *Fabric) RequestBackend(subject, trace string, data []byte, done func([]byte, error)) {
	f.endpoint.Requests.SendTo(subject, bus.Outgoing{Subject: subject, Trace: trace, Data: data},
		subject, time.Now(), done)
}

// withClaims adds the token claims of the session's user to o, one header per claim. Only
// the claims that are configured to be sent to backends are added.
func (f *Fabric) withClaims(o bus.Outgoing) bus.Outgoing {
	if f.cfg.Claims == nil {
		return o
	}
	for _, claim := range claims.Headers(f.cfg.Claims(o.Session)) {
		o.AddHeader(claim.Name, claim.Value)
	}
	return o
}

// fetchStreamInfo requests information about a backend's JetStream stream.
func (f *Fabric) fetchStreamInfo(s bus.StreamID, done func([]byte, error)) {
	prefix := streams.APIPrefix(cmp.Or(s.Domain, f.cfg.JetStreamDomain))
	f.endpoint.Requests.Send(bus.Outgoing{Subject: prefix + "STREAM.INFO." + s.Stream}, "JetStream", time.Now(), done)
}
