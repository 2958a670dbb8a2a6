package entry

import (
	"crypto/rand"
	"sync/atomic"

	"github.com/nats-io/nats.go"
	"golang.org/x/time/rate"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/live"
	"hawser/cluster/fabric/rules"
	"hawser/cluster/fabric/writes"
	"hawser/proto/support/wakeup"
)

// Server is the node's own NATS server.
type Server interface {
	bus.Embedded
	Map(from, to string) error
	HasSubscribers(subject, exceptGroup string) bool
}

// RawPublication is a backend's publication as it arrived on NATS.
type RawPublication struct {
	Header map[string][]string
	Data   []byte
}

// Config configures a Router.
type Config struct {
	Endpoint *bus.Endpoint
	Rules    *rules.Book
	Live     *live.Delivery
	History  *history.History // nil if no channel can have a stream
	Writer   *writes.Writer   // nil if History is nil
	Server   Server           // nil if NATS is external
	// Access holds the credentials for the Server.
	Access bus.Access
	// Forward and Divert are described by fabric.Config, and may be nil.
	Forward func() bool
	Divert  func(tenant, channel string, p RawPublication, done func(ack []byte, err error)) bool
	// HasSubstitute is true if another node took over forwarding for this node's in-place upgrade.
	HasSubstitute bool
	// OnOpen is called when IsOpen has become true.
	OnOpen     func()
	MaxPending int
}

// A Router handles the messages of backends. It is safe for concurrent use.
type Router struct {
	// Immutable after New.
	cfg      Config
	endpoint *bus.Endpoint
	subjects *bus.Subjects
	refusals *rate.Limiter // see maxRefusalRate
	ackInbox string        // see replyFor
	// republished is live.Delivery.RepublishedSubjects, except in tests.
	republished func() []string

	// Strays counts the publications that were sent to the wrong subject and passed on.
	Strays atomic.Uint64
	// Examined counts the messages that the node has received as the forwarding node.
	Examined atomic.Uint64

	forwarder forwarder
	mappings  mappings
	port      atomic.Pointer[port] // nil unless the server's mappings lead to it

	refusedUntil atomic.Int64           // when refuse may replace droppedFor, in nanoseconds since Endpoint.Start
	droppedFor   atomic.Pointer[string] // the tenant that refuse last recorded
}

// New returns a Router that receives nothing yet.
func New(cfg Config) *Router {
	r := &Router{
		cfg:         cfg,
		endpoint:    cfg.Endpoint,
		subjects:    &cfg.Endpoint.Subjects,
		refusals:    rate.NewLimiter(maxRefusalRate, maxRefusalRate),
		ackInbox:    nats.InboxPrefix + cfg.Endpoint.Node + "." + rand.Text() + ".",
		republished: cfg.Live.RepublishedSubjects,
	}
	r.forwarder.kick, r.forwarder.in = make(chan struct{}, 1), make(chan *nats.Msg, cfg.MaxPending)
	r.forwarder.flushed, r.forwarder.unforwarded = make(chan struct{}, 1), newUnforwarded()
	r.forwarder.outdated.Store(true)
	return r
}

// Reroute makes the mappings and the forwarding node's subscriptions follow the current classes and
// streams. It does not block.
func (r *Router) Reroute() {
	if err := r.updateMappings(); err != nil {
		r.endpoint.Log.Error("cannot update the subject mappings", "err", err)
	}
	r.UpdateSubjects()
}

// UpdateSubjects is like Reroute, but leaves the mappings as they are.
func (r *Router) UpdateSubjects() {
	r.forwarder.outdated.Store(true)
	wakeup.Send(r.forwarder.kick)
}
