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
	"hawser/proto/support/ticks"
)

// streamSubject is the suffix of the NATS subject that carries commands for a node's event
// streams (SSE). A request contains the tenant, the stream ID and the commands, separated
// by newlines.
const streamSubject = ".stream"

const (
	// streamTimeout limits how long a client's request waits for a response from the node
	// that hosts its event stream. The SDKs give up after 10 seconds.
	streamTimeout = 9 * time.Second
	// probeInterval and probeTimeout apply to the checks of a node that is being upgraded.
	probeInterval = 100 * time.Millisecond
	probeTimeout  = time.Second
	// maxStreamCommands limits the number of concurrent requests from other nodes.
	// Additional requests receive a "busy" response, which makes the other node repeat them.
	maxStreamCommands = 256
)

// These are the error responses to a forwarded request. An empty response indicates that
// the event stream accepted the commands.
const (
	streamGone = "gone"
	streamBusy = "busy"
)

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

// Command implements sse.Forwarder. It waits while the node is being upgraded, because a client
// reconnects after any failed command. Commands are repeated only if they were certainly not accepted.
func (r *streamRouter) Command(ctx context.Context, node, tenant, id string, commands []byte) error {
	if r.View().Node(node) == nil {
		return sse.ErrNoStream
	}
	ctx, cancel := context.WithTimeout(ctx, streamTimeout)
	defer cancel()
	for mayPause := ring.IsPaused(r.View().Node(node), time.Now()); ; mayPause = true {
		if !mayPause || r.isServing(ctx, node) {
			if err := r.ask(ctx, node, tenant, id, commands); !errors.Is(err, sse.ErrBusy) {
				return err
			}
		}
		if !ticks.Sleep(ctx, probeInterval) {
			return sse.ErrBusy
		}
	}
}

// isServing asks a node for a stream that cannot exist. Unlike a command, this request may be lost
// while the node's NATS connection closes or reopens.
func (r *streamRouter) isServing(ctx context.Context, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return errors.Is(r.ask(ctx, node, "", "", nil), sse.ErrNoStream)
}

func (r *streamRouter) ask(ctx context.Context, node, tenant, id string, commands []byte) error {
	answer, err := r.Fabric.Ask(ctx, "node."+node+streamSubject, bytes.Join([][]byte{[]byte(tenant), []byte(id), commands}, []byte("\n")))
	refused := new(status.Error)
	switch unheard := errors.As(err, &refused) && refused.NoResponders; {
	case unheard && ring.IsUp(r.View().Node(node)): // the view may not show its pause yet
		return sse.ErrBusy
	case unheard:
		return sse.ErrNoStream
	case err != nil:
		return err
	case string(answer) == streamGone:
		return sse.ErrNoStream
	case string(answer) == streamBusy:
		return sse.ErrBusy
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
