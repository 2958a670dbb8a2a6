package hooks

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"hawser/actors/ports"
	"hawser/actors/session"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/cause"
	"hawser/proto/names"
	"hawser/proto/support/apilimits"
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
		offered := asked.GetSubprotocols()
		if d.Error == nil && d.Subprotocol != "" && len(offered) > 0 && !slices.Contains(offered, d.Subprotocol) {
			return fmt.Errorf("subprotocol %q: must be one of the request's subprotocols %q",
				names.Clip(d.Subprotocol), offered)
		}
		if d.Error == nil {
			return checkGreeting(d, r.isRaw)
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
	if a.ExpiresMs > 0 && a.User == "" {
		return errors.New(`the "expires_ms" field is valid only together with "user"`)
	}
	if a.User != "" {
		if err := names.CheckUser(a.User); err != nil {
			return fmt.Errorf("user: %w", err)
		}
	}
	return cmp.Or(checkOutput(a.Replies, a.Close), checkContext(a.GetContext()))
}

func checkGreeting(d *appv1.ConnectDecision, isAllowed bool) error {
	if !isAllowed && greetingOf(d) != nil {
		return errors.New(
			`the "replies" and "close" fields are valid only in the connect hook's response for a raw path`,
		)
	}
	return checkOutput(d.Replies, d.Close)
}

func checkOutput(replies []*appv1.MessageAnswer_Reply, closing *appv1.MessageAnswer_Close) error {
	for i, reply := range replies {
		if reply.Payload == nil {
			return fmt.Errorf(`replies[%d]: must have a "text" or "binary" field`, i)
		}
	}
	if err := apilimits.CheckCloseCode(closing.GetCode()); err != nil {
		return fmt.Errorf("close.%w", err)
	}
	return nil
}

// greetingOf returns nil unless the decision has replies or closes the connection.
func greetingOf(d *appv1.ConnectDecision) *session.RawGreeting {
	if len(d.Replies) == 0 && d.Close == nil {
		return nil
	}
	g := &session.RawGreeting{Messages: RawMessagesOf(d.Replies)}
	if d.Close != nil {
		f := FarewellOf(d.Close)
		g.CloseCode, g.CloseReason = f.Code, f.Reason
	}
	return g
}

// RawMessagesOf converts the replies of a valid response.
func RawMessagesOf(replies []*appv1.MessageAnswer_Reply) (messages []session.RawMessage) {
	for _, reply := range replies {
		messages = append(messages, rawMessageOf(reply))
	}
	return messages
}

func rawMessageOf(reply *appv1.MessageAnswer_Reply) session.RawMessage {
	if text, isText := reply.Payload.(*appv1.MessageAnswer_Reply_Text); isText {
		return session.RawMessage{Payload: []byte(text.Text), IsText: true}
	}
	return session.RawMessage{Payload: reply.GetBinary()}
}

// FarewellOf converts the close frame of a valid response.
func FarewellOf(c *appv1.MessageAnswer_Close) ports.Farewell {
	return ports.Farewell{
		Code:   cmp.Or(uint16(c.Code), uint16(cause.ClientClosed)),
		Reason: apilimits.ClipCloseReason(c.Reason),
	}
}

func checkContext(context string) error {
	if len(context) > maxContextBytes {
		return fmt.Errorf(`the "context" field is %d bytes long; the limit is %d`, len(context), maxContextBytes)
	}
	return nil
}
