package nodecall

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"hawser/cluster/fabric/status"
)

// Bus carries requests between nodes over NATS. It is implemented by fabric.Fabric.
type Bus interface {
	Ask(ctx context.Context, subject string, data []byte) ([]byte, error)
	Listen(subject, queue string, fn func(subject string, data []byte, reply func([]byte))) (stop func(), err error)
}

// Subject returns the subject on which a node receives the call with the given name.
func Subject(name, node string) string { return strings.Replace(name, "*", node, 1) }

// OverNATS returns the Transport that uses a Bus.
func OverNATS(b Bus) Transport {
	return func(ctx context.Context, node, name string, request []byte) ([]byte, error) {
		response, err := b.Ask(ctx, Subject(name, node), request)
		if e, ok := errors.AsType[*status.Error](err); ok && e.NoResponders {
			return nil, fmt.Errorf("%s: %w", Subject(name, node), ErrNotServed)
		}
		return response, err
	}
}

// Listen serves a call on the given node, which must be the local one, until stop is called. The
// handler must not block. If the request is invalid or the handler fails, no response is sent.
func (m Method[Q, A]) Listen(b Bus, node string, handle func(Q) (A, error)) (stop func(), err error) {
	return b.Listen(Subject(m.Name, node), "", func(_ string, request []byte, reply func([]byte)) {
		if response, err := m.Serve(request, handle); err == nil {
			reply(response)
		}
	})
}
