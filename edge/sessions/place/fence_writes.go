package place

import (
	"context"
	"sync"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/cluster/nodecall"
	clusterv1 "hawser/proto/cluster/v1"
)

var _ ports.WriteFence = (*Fence)(nil)

// writesCall asks a node whether a session's earlier connections have finished their writes. The response is
// empty if they have. Release 0.7.0 does not serve the call.
var writesCall = nodecall.Method[*clusterv1.Takeover, []byte]{
	Name:     "node.*.writes",
	Request:  nodecall.ProtoCodec[*clusterv1.Takeover](),
	Response: nodecall.Bytes,
}

const (
	// stillWriting is the response after writesHold. It lets the caller tell a slow hook from a frozen node.
	stillWriting = "writing"
	writesHold   = 250 * time.Millisecond
	// writesTimeout is the longest delay that an unresponsive node causes.
	writesTimeout = writesHold + time.Second
)

// AwaitWrites implements ports.WriteFence. It gives up at the first error. NATS reports at once that a node has
// crashed or does not serve the call.
func (f *Fence) AwaitWrites(node string, t ports.Takeover, done func()) {
	if f.View().Node(node).GetState() == clusterv1.NodeState_NODE_STATE_DOWN {
		done()
		return
	}
	f.Pending.Go(func() {
		defer done()
		ctx, cancel := context.WithTimeout(f.Context, actors.PredecessorTime)
		defer cancel()
		for f.isWriting(ctx, node, t) {
		}
	})
}

func (f *Fence) isWriting(ctx context.Context, node string, t ports.Takeover) bool {
	ctx, cancel := context.WithTimeout(ctx, writesTimeout)
	defer cancel()
	response, err := writesCall.Call(ctx, nodecall.OverNATS(f.Fabric), node, f.encodeTakeover(t))
	return err == nil && len(response) > 0
}

// serveWrites responds to the requests that AwaitWrites sends, until stop is called.
func (f *Fence) serveWrites(s *actors.System) (stop func(), err error) {
	return f.Fabric.Listen(nodecall.Subject(writesCall.Name, f.Node), "", func(_ string, data []byte, reply func([]byte)) {
		m, err := writesCall.Request.Decode(data)
		if err != nil || m.GetNode() == "" {
			return
		}
		var once sync.Once
		hold := time.AfterFunc(writesHold, func() { once.Do(func() { reply([]byte(stillWriting)) }) })
		s.AwaitWrites(decodeTakeover(m), func() {
			hold.Stop()
			once.Do(func() { reply(nil) })
		})
	})
}
