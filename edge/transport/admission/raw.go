package admission

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/codec"
	"hawser/proto/support/status"
)

// These refusals apply to raw paths. The status and the message come from the failed login.
var (
	RefuseLogin = NewRefusal(401, "login",
		"the login on a raw path was rejected; the connect hook can choose another status", 0)
	RefuseLoginUnavailable = NewRefusal(503, "login_unavailable",
		"the login on a raw path could not be decided, for example because the connect hook failed", 5)
)

func (a *Admission) matchRaw(path string) (p codec.Protocol, subprotocols []string, ok bool) {
	if a.raw == nil || path == "" {
		return 0, nil, false
	}
	return a.raw.Match(path)
}

// checkRaw completes the request for a raw path that allows the given subprotocols.
func checkRaw(request Request, allowed []string) (Request, *Refusal) {
	r := request.HTTP
	if isEarly(r) { // a replay would call the connect hook and open a session
		return Request{HTTP: r}, RefuseEarly
	}
	raw := &session.RawHandshake{Query: strings.ToValidUTF8(r.URL.RawQuery, "\uFFFD")}
	for name := range strings.SplitSeq(strings.Join(r.Header.Values("Sec-Websocket-Protocol"), ","), ",") {
		i := slices.Index(allowed, strings.TrimSpace(name))
		if i >= 0 && !slices.Contains(raw.Subprotocols, allowed[i]) {
			raw.Subprotocols = append(raw.Subprotocols, allowed[i])
		}
	}
	if len(allowed) > 0 && len(raw.Subprotocols) == 0 {
		return Request{HTTP: r},
			RefuseSubprotocol.withMessage("Sec-WebSocket-Protocol must include " + strings.Join(allowed, " or "))
	}
	request.Path = strings.Clone(request.Path) // the session must not keep the query in memory
	request.Raw, request.ViaProxy, request.Token = raw, ViaProxy(r), Bearer(r.Header.Get("Authorization"))
	return request, nil
}

// Approve logs in the client of a raw path, and stores the result in r.Raw. It does not block. It
// calls done exactly once, on any goroutine, with nil if the handshake may be accepted.
func (a *Admission) Approve(r *Request, remote string, done func(*Refusal)) {
	raw, isBrowser := r.Raw, pageOf(r.HTTP) != ""
	// For a path's own hooks; other hooks receive only the listed headers.
	headers := append(slices.Clone(a.PassHeaders(r.Tenant)), "Authorization")
	h := ports.Handshake{Token: r.Token, Remote: remote, Header: SelectHeaders(r.HTTP, headers), Path: r.Path, Raw: raw}
	a.raw.Approve(r.Tenant, h, func(approval *session.Approval, err error) {
		switch {
		case err != nil:
			done(loginRefusal(err, isBrowser))
		case a.Draining():
			done(RefuseDraining)
		default:
			raw.Approval = approval
			done(nil)
		}
	})
}

// AwaitApproval is like Approve, but waits for the result.
func (a *Admission) AwaitApproval(r *Request, remote string) *Refusal {
	result := make(chan *Refusal, 1)
	a.Approve(r, remote, func(refusal *Refusal) { result <- refusal })
	return <-result
}

// AwaitApproval logs in the client if the path is raw. After a refusal, it has passed the counted
// address to Admission.Leave.
func (l *Link) AwaitApproval(r *Request, counted, client netip.Addr) *Refusal {
	if r.Raw == nil {
		return nil
	}
	remote, _ := client.MarshalText() // never fails; empty if the address is unknown
	refusal := l.admission.AwaitApproval(r, string(remote))
	if refusal != nil {
		l.admission.Leave(counted)
	}
	return refusal
}

func loginRefusal(err error, isBrowser bool) *Refusal {
	failed := session.ErrorMessageFor(0, err).GetError()
	refusal := RefuseLogin.withMessage(failed.Message)
	refusal.Status = http.StatusForbidden
	if failed.Temporary {
		refusal = RefuseLoginUnavailable.withMessage(failed.Message)
	}
	refusal.problem = status.LogText(err, failed.Message)
	if failed.Code >= 400 && failed.Code <= 599 {
		refusal.Status = int(failed.Code)
	}
	if !isBrowser { // some devices send their password only after this challenge, but a browser would prompt for one
		refusal.challenge = `Basic realm="hawser"`
	}
	return refusal
}
