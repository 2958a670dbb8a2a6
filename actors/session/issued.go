package session

import clientv1 "hawser/proto/client/v1"

// Issued carries commands that the node issues on the client's behalf, for example to translate
// another protocol. They are exempt from the rate limits, but not from any other check.
type Issued struct {
	Messages []*clientv1.ClientMessage
	Refusal  error // see Received
}

func (Issued) Completes() Result { return Result{} }

func (s *Session) runIssued(e Issued, out []Effect) []Effect {
	for _, m := range e.Messages {
		if out = s.runOrRefuse(m, e.Refusal, out); s.phase == phaseClosing {
			break
		}
	}
	return out
}
