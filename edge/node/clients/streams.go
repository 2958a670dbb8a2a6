package clients

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/status"
	"hawser/cluster/ring"
	"hawser/edge/transport/sse"
)

// streamSubject is the suffix of the NATS subject that carries commands for a node's event
// streams (SSE). A request contains the tenant, the stream ID and the commands, separated
// by newlines.
const streamSubject = ".stream"

const (
	// streamTimeout limits how long a client's request waits for a response from the node
	// that hosts its event stream.
	streamTimeout = 6 * time.Second
	// maxStreamCommands limits the number of concurrent requests from other nodes.
	// Additional requests receive a "busy" response, which causes the client to retry.
	maxStreamCommands = 256
)

// These are the error responses to a forwarded request. An empty response indicates that
// the event stream accepted the commands.
const (
	streamGone = "gone"
	streamBusy = "busy"
)

var errStreamBusy = errors.New("the node that hosts the event stream is busy")

// streamRouter forwards a client's commands over NATS to the node that hosts the client's
// event stream (SSE). Forwarding is necessary because a load balancer may send each HTTP
// request to a different node.
type streamRouter struct {
	Self    string // ID of this node
	View    func() *ring.View
	Fabric  *fabric.Fabric
	Pending *sync.WaitGroup // tracks commands in progress so that shutdown can wait for them
}

var _ sse.Forwarder = (*streamRouter)(nil)

// Command implements sse.Forwarder.
func (r *streamRouter) Command(ctx context.Context, node, tenant, id string, commands []byte) error {
	if r.View().Node(node) == nil {
		return sse.ErrNoStream
	}
	ctx, cancel := context.WithTimeout(ctx, streamTimeout)
	defer cancel()
	answer, err := r.Fabric.Ask(ctx, "node."+node+streamSubject, bytes.Join([][]byte{[]byte(tenant), []byte(id), commands}, []byte("\n")))
	refused := new(status.Error)
	switch {
	case errors.As(err, &refused) && refused.Code == status.CodeUnavailable:
		return sse.ErrNoStream // the node is gone, or its release does not support event streams
	case err != nil:
		return err
	case string(answer) == streamGone:
		return sse.ErrNoStream
	case string(answer) == streamBusy:
		return errStreamBusy
	}
	return nil
}

// Listen receives commands that other nodes forward to this node's event streams, until
// stop is called. Each request is passed to the "run" callback in a new goroutine. The
// callback must return sse.ErrNoStream if the event stream does not exist.
func (r *streamRouter) Listen(run func(tenant, id string, commands []byte) error) (stop func(), err error) {
	places := make(chan struct{}, maxStreamCommands)
	return r.Fabric.Listen("node."+r.Self+streamSubject, "", func(_ string, data []byte, reply func([]byte)) {
		parts := bytes.SplitN(data, []byte("\n"), 3)
		if len(parts) < 3 {
			return
		}
		select {
		case places <- struct{}{}:
		default:
			reply([]byte(streamBusy))
			return
		}
		r.Pending.Go(func() {
			defer func() { <-places }()
			switch err := run(string(parts[0]), string(parts[1]), parts[2]); {
			case errors.Is(err, sse.ErrNoStream):
				reply([]byte(streamGone))
			case err != nil:
				reply([]byte(streamBusy))
			default:
				reply(nil)
			}
		})
	})
}
