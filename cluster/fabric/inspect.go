package fabric

import (
	"context"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/entry"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/ordered"
	"hawser/cluster/fabric/peers"
	"hawser/cluster/fabric/writes"
)

// Hooks let tests cause conditions that a real server produces rarely or slowly. A node leaves them unset.
type Hooks struct {
	DropLive        func(*nats.Msg) bool                    // selects live messages to drop; may be nil
	OwnReplicas     func(string) map[string]history.Replica // serves tables for external servers; may be nil
	DigestThreshold int                                     // see ordered.Config
	Removable       bool                                    // permits deleting messages to simulate expiry
}

// Parts gives tests access to the inside of a Fabric. It is exported because the integration tests
// lie beside the packages that they test.
type Parts struct {
	Config   Config
	Receiver Receiver
	Context  context.Context // ends when the Fabric closes
	Endpoint *bus.Endpoint
	Entry    *entry.Router
	History  *history.History
	Ordered  *ordered.Channels
	Writer   *writes.Writer
	Peers    interface {
		State() *peers.State
		Observe()
	}

	IsLinked         func() bool // reports whether the node is linked to a peer
	CheckChannels    func()
	MaintainsStreams func() bool
}

// Parts returns the parts of f. Only tests may call it.
func (f *Fabric) Parts() Parts {
	return Parts{
		Config:   f.cfg,
		Receiver: f.receiver,
		Context:  f.ctx,
		Endpoint: f.endpoint,
		Entry:    f.entry,
		History:  f.history,
		Ordered:  f.ordered,
		Writer:   f.writer,
		Peers:    f.peers,
		IsLinked: func() bool {
			f.peers.mu.Lock()
			defer f.peers.mu.Unlock()
			return len(f.peers.table.Linked()) > 0
		},
		CheckChannels:    f.checkChannels,
		MaintainsStreams: f.maintainsStreams,
	}
}

// ServerOf gives tests access to a Fabric's embedded server, and returns nil if there is none. It is not a method,
// for the same reason as core.ServerOf.
func ServerOf(f *Fabric) *embedded.Server { return core.ServerOf(f.role) }
