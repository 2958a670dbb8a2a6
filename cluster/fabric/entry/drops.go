package entry

import (
	"encoding/json"
	"net/http"
	"time"

	"hawser/cluster/fabric/status"
	"hawser/proto/support/refusals"
)

// maxRefusalRate is the number of error responses per second that a node sends to
// backends. The responses to a flood would otherwise fill the publish queue.
const maxRefusalRate = 1000

// A mistake is a kind of publication that can never be delivered.
type mistake struct {
	refusals.Refusal
	code, apiCode int // of the response, which has the form of a JetStream error
}

var (
	noRule = mistake{refusals.Refusal{
		Reason:  "no_rule",
		Problem: "no channel rule matches the channel",
		Advice:  "correct the channel's name, or add a rule for it",
	}, http.StatusNotFound, 10059}
	noPublications = mistake{refusals.Refusal{
		Reason:  "state_channel",
		Problem: "a state channel has no publications; use the API method update",
	}, http.StatusBadRequest, 10003}
	noStream = mistake{refusals.Refusal{
		Reason:  "no_history",
		Problem: "the channel has no history and therefore no stream",
		Advice:  "remove the Nats-Expected headers, or give the channel's rule the class history",
	}, http.StatusBadRequest, 10060}
)

// reject reports a mistake to the log and to the backend.
func (r *Router) reject(p publication, m mistake) {
	r.endpoint.LogDrop(p.Subject, m.Refusal)
	if p.inbox != "" {
		r.respond(p, apiError{m.code, m.apiCode, m.Problem}.ack())
	}
}

// refuse reports to the log and to the backend that a publication was not passed on.
func (r *Router) refuse(p publication, err *status.Error) {
	if p.inbox != "" && r.refusals.Allow() {
		code := int(err.Code)
		if err == status.ErrOutboxFull {
			code = http.StatusTooManyRequests
		}
		r.endpoint.Respond(p.inbox, apiError{Code: code, Description: err.Message}.ack())
	}
	r.logFailure(p.Subject, err)
	if now := time.Since(r.endpoint.Start); now >= time.Duration(r.refusedUntil.Load()) {
		r.refusedUntil.Store(int64(now + time.Second))
		r.droppedFor.Store(new(p.tenant))
	}
}

// LastRefusal returns the tenant whose publication was last refused, unless that was longer ago than the given time.
func (r *Router) LastRefusal(within time.Duration) (tenant string, ok bool) {
	last := r.droppedFor.Load()
	if last == nil || time.Since(r.endpoint.Start) >= time.Duration(r.refusedUntil.Load())+within {
		return "", false
	}
	return *last, true
}

// logFailure logs why the message on a subject could not be passed on or stored.
func (r *Router) logFailure(subject string, err *status.Error) {
	why := refusals.Refusal{Reason: "rejected", Problem: err.Message}
	switch {
	case err.Code == status.CodeTooLarge:
		why.Reason, why.Advice = "too_large", "send a smaller message, or raise the limit"
	case err.Temporary:
		why.Reason = "unavailable"
		why.Advice = "wait for the acknowledgment of each publication, and retry with the same Nats-Msg-Id"
	}
	r.endpoint.LogDrop(subject, why)
}

// An apiError is the error in a JetStream acknowledgement.
type apiError struct {
	Code        int    `json:"code"`
	APICode     int    `json:"err_code,omitempty"`
	Description string `json:"description"`
}

// ack returns the acknowledgement that reports e.
func (e apiError) ack() string {
	text, _ := json.Marshal(map[string]apiError{"error": e}) // encoding strings and numbers cannot fail
	return string(text)
}
