package hooks

import (
	"fmt"
	"slices"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/names"
)

// maxContextBytes limits the context that a backend stores on a raw connection.
const maxContextBytes = 4 << 10

// ErrInvalidResponse is the client's error for a request that has failed with the reason Invalid.
var ErrInvalidResponse = (&Failure{Reason: Invalid}).clientError()

// Message makes one attempt to send a raw client's message to the message hook. It does not block,
// and calls done exactly once. The error is a ports.StatusError.
func (c *Client) Message(m *appv1.MessageHook, done func(*appv1.MessageAnswer, error)) {
	c.submit(&request{
		hook:      "message",
		message:   m,
		tenant:    m.Tenant,
		requester: requester{tenant: m.Tenant, user: m.User},
		session:   m.Session,
		done: func(d decision, err error) {
			answer, _ := d.(*appv1.MessageAnswer)
			done(answer, err)
		},
	})
}

// checkRaw validates the parts of a response that concern raw connections.
func checkRaw(r *request, d decision) error {
	switch d := d.(type) {
	case *appv1.ConnectDecision:
		asked, _ := r.message.(*appv1.ConnectHook)
		if offered := asked.GetSubprotocols(); d.Error == nil && d.Subprotocol != "" && len(offered) > 0 && !slices.Contains(offered, d.Subprotocol) {
			return fmt.Errorf("subprotocol %q: must be one of the request's subprotocols %q", names.Clip(d.Subprotocol), offered)
		}
	case *appv1.MessageAnswer:
		if d.Error == nil {
			return checkAnswer(d)
		}
	}
	return nil
}

func checkAnswer(a *appv1.MessageAnswer) error {
	if n := max(len(a.Subscribe), len(a.Unsubscribe)); n > maxGrants {
		return fmt.Errorf(`the "subscribe" or "unsubscribe" field contains %d entries; the limit is %d`, n, maxGrants)
	}
	for _, channel := range slices.Concat(a.Subscribe, a.Unsubscribe) {
		if err := names.CheckChannel(channel); err != nil {
			return err
		}
	}
	for i, reply := range a.Replies {
		if reply.Payload == nil {
			return fmt.Errorf(`replies[%d]: must have a "text" or "binary" field`, i)
		}
	}
	switch code := a.Close.GetCode(); { // RFC 6455 §7.4
	case code == 0, code >= 1000 && code <= 1003, code >= 1007 && code <= 1014, code >= 3000 && code <= 4999:
		return checkContext(a.GetContext())
	default:
		return fmt.Errorf("close.code %d: must be 1000 to 1003, 1007 to 1014, or 3000 to 4999", code)
	}
}

func checkContext(context string) error {
	if len(context) > maxContextBytes {
		return fmt.Errorf(`the "context" field is %d bytes long; the limit is %d`, len(context), maxContextBytes)
	}
	return nil
}
