package node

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

// This file brings commands of clients without WebSocket to the node that has their
// event stream: a balancer may lead each request of a client to another node. Listen runs
// each command on a goroutine of its own, at most maxStreamCommands at a time, which the
// owner of streamRouter joins.

// streamSubject is where a node takes commands for its event streams from others: the
// tenant, the id of the stream and the commands, with line ends between them.
const streamSubject = ".stream"

const (
	// streamTimeout bounds how long a client's request waits for the node of its stream.
	streamTimeout = 6 * time.Second
	// maxStreamCommands is how many requests of other nodes are under way at a time;
	// further ones are answered as busy, and their clients try again.
	maxStreamCommands = 256
)

// The answers. Nothing is said of commands that the stream has.
const (
	streamGone = "gone"
	streamBusy = "busy"
)

var errStreamBusy = errors.New("the node of the stream takes no commands now")

// streamRouter finds the event streams of other nodes over NATS.
type streamRouter struct {
	Self   string // id of this node
	View   func() *ring.View
	Fabric *fabric.Fabric
	Asking *sync.WaitGroup // of commands under way; joined by the node
}

var _ sse.Others = (*streamRouter)(nil)

// Command implements eventstream.Others.
func (n *streamRouter) Command(ctx context.Context, node, tenant, id string, commands []byte) error {
	if n.View().Node(node) == nil {
		return sse.ErrNoStream
	}
	ctx, cancel := context.WithTimeout(ctx, streamTimeout)
	defer cancel()
	answer, err := n.Fabric.Ask(ctx, "node."+node+streamSubject, bytes.Join([][]byte{[]byte(tenant), []byte(id), commands}, []byte("\n")))
	refused := new(status.Error)
	switch {
	case errors.As(err, &refused) && refused.Code == status.CodeUnavailable:
		return sse.ErrNoStream // the node has gone, or has a program without streams
	case err != nil:
		return err
	case string(answer) == streamGone:
		return sse.ErrNoStream
	case string(answer) == streamBusy:
		return errStreamBusy
	}
	return nil
}

// Listen takes commands of other nodes for the streams of this one, until stop. run has one
// carried out, and returns eventstream.ErrNoStream where there is no such stream.
func (n *streamRouter) Listen(run func(tenant, id string, commands []byte) error) (stop func(), err error) {
	places := make(chan struct{}, maxStreamCommands)
	return n.Fabric.Listen("node."+n.Self+streamSubject, "", func(_ string, data []byte, reply func([]byte)) {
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
		n.Asking.Go(func() {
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
