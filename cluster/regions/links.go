package regions

import (
	"context"
	"errors"
	"net"
	"time"
)

// MaxMessageBytes is the maximum size of a message or a response. Use a stream for more data.
const MaxMessageBytes = 4 << 20

// EveryNode is the value of Address.Node that selects all reachable nodes of a region.
const EveryNode = "*"

// The methods of Links return errors that wrap these values.
var (
	ErrNotLinked  = errors.New("the region is not linked")
	ErrDown       = errors.New("the link is down")
	ErrBusy       = errors.New("the link is overloaded")
	ErrNoListener = errors.New("the other region does not support the request")
	ErrTooLarge   = errors.New("the message is too large for a link")
)

// ErrTenantDiffers means that a tenant's data must not cross a link, because the name does not belong
// to the same tenant in both regions. See package identity.
var ErrTenantDiffers = errors.New("the regions have different tenants with this name")

// Address identifies the sender or the recipients of a message.
type Address struct {
	Region string
	// Node is a node ID, EveryNode, or "" for any node. For "", a sender keeps using the same
	// node while that node is reachable.
	Node string
}

// Message is a message from another region.
type Message struct {
	From Address // the region is authenticated by the link's credentials
	Data []byte  // owned by the handler
	// Reply sends the response to an Ask, and is nil for a Tell. It does not block, and may be
	// called later from any goroutine.
	Reply func(response []byte)
}

// Peer is the state of the link from this node to another region.
type Peer struct {
	Region string
	Linked bool      // false only in the last notification for a region that was unlinked
	Up     bool      // true if at least one of the region's nodes is reachable
	Since  time.Time // when Up last changed
	Cause  string    // why the link is down, or ""
	// Nodes lists the reachable nodes in sorted order. It must not be modified.
	Nodes []string
	// Generation increases whenever a node becomes reachable or unreachable, and whenever else
	// messages may have been lost on the way.
	Generation uint64
	RoundTrip  time.Duration
}

// Links connects one node to the regions that its own region is linked to. All methods are safe
// for concurrent use. A subject or a service can have only one handler at a time.
type Links interface {
	// Self returns the name of this node's region.
	Self() string
	// Peers returns the linked regions, sorted by name.
	Peers() []Peer
	// Peer returns the state of one link. Linked is false if there is no such link.
	Peer(region string) Peer
	// Watch calls changed for each current peer, and then whenever a peer is added or removed or
	// its Generation changes. Calls are made in order and must not block. They can lag behind the
	// messages and combine several changes, so use Peer to get a message's Generation.
	Watch(changed func(Peer)) (stop func())

	// Tell sends a message without blocking. It does not retain data. With EveryNode, ErrBusy
	// means that some nodes were skipped.
	Tell(to Address, subject string, data []byte) error
	// Ask sends a request to one node and waits for the response. It fails with ErrDown as soon
	// as that node becomes unreachable. The request may have been executed in that case.
	Ask(ctx context.Context, to Address, subject string, data []byte) ([]byte, error)
	// Listen sets the handler for a subject. The handler is called for one message at a time, and
	// should not block, because the subject's queue is bounded. Stop waits for the handler.
	Listen(subject string, handle func(Message)) (stop func())

	// Dial opens a stream to a service on one node. The stream has flow control and supports
	// deadlines. It fails instead of losing data, at the latest when the node becomes unreachable.
	Dial(ctx context.Context, to Address, service string) (net.Conn, error)
	// Accept sets the handler for a service. Each stream has its own goroutine, and is closed when
	// the handler returns. Stop closes the service's streams and waits for their handlers.
	Accept(service string, handle func(from Address, stream net.Conn)) (stop func())
}
