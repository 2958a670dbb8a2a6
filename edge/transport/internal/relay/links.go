package relay

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// Dialer opens streams to other nodes. cluster/peer's layer is one.
type Dialer interface {
	DialContext(ctx context.Context, node, addr string) (net.Conn, error)
}

// Reasons of RelayAnswer.
const (
	Draining     = "draining"
	Full         = "full"
	WrongNode    = "wrong_node"
	WrongCluster = "wrong_cluster"
	BadRequest   = "bad_request"
)

// Refused is for a home that turned a client away: the reason of its RelayAnswer.
type Refused string

// Error implements error.
func (r Refused) Error() string { return "refused: " + string(r) }

var (
	// ErrUnshared is for a node that takes each client on a connection of its own.
	ErrUnshared = errors.New("relay: the node is older, and takes no shared connection")
	// ErrSilent is for a home that does not answer within Config.Timeout.
	ErrSilent = errors.New("no answer")
)

// Config tunes Links.
type Config struct {
	ClusterID, NodeID string        // what other nodes call this one
	Timeout           time.Duration // bounds opening a connection
	Stall             time.Duration // how long a trunk may take no bytes while some wait
}

// Links are the connections of an engine to other nodes. They are opened when a client
// needs one.
type Links struct {
	// Immutable after NewLinks.
	config Config
	dialer Dialer // nil: there are no other nodes
	log    *slog.Logger
	ctx    context.Context // ends with Close; a Links is a lifetime
	cancel context.CancelFunc

	tasks sync.WaitGroup // trunks
	turn  atomic.Uint32  // of Next

	mu      sync.Mutex
	ways    map[Way]*trial    // guarded by mu
	running map[*Trunk]string // guarded by mu; the node of each open trunk
}

// NewLinks returns Links that are not connected yet.
func NewLinks(c Config, d Dialer, log *slog.Logger) *Links {
	l := &Links{config: c, dialer: d, log: log, ways: make(map[Way]*trial)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Close ends all trunks, and every wait.
func (l *Links) Close() { l.cancel() }

// Wait returns when Close has ended all trunks. No client may need one any more.
func (l *Links) Wait() { l.tasks.Wait() }

// Alone reports that nothing can be relayed.
func (l *Links) Alone() bool { return l.dialer == nil }

// Limit is a context for opening a connection: it ends after Config.Timeout, and with
// Close.
func (l *Links) Limit() (context.Context, context.CancelFunc) {
	return context.WithTimeout(l.ctx, l.config.Timeout)
}

// Open opens a connection to the node ask.To, which has agreed to take what ask is for.
func (l *Links) Open(addr string, ask *clusterv1.RelayOpen) (net.Conn, error) {
	ctx, cancel := l.Limit()
	defer cancel()
	home, err := l.dialer.DialContext(ctx, ask.To, addr)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { home.SetDeadline(time.Unix(1, 0)) })
	ask.ClusterId, ask.From = l.config.ClusterID, l.config.NodeID
	err = agree(home, ask)
	if !stop() {
		err = errors.Join(err, context.Cause(ctx))
	}
	if err != nil {
		home.Close()
		return nil, err
	}
	home.SetDeadline(time.Time{})
	return home, nil
}

// agree asks the home to take a client.
func agree(home net.Conn, ask *clusterv1.RelayOpen) error {
	if err := WriteMessage(home, ask); err != nil {
		return err
	}
	var answer clusterv1.RelayAnswer
	if err := ReadMessage(home, &answer); err != nil {
		return err
	}
	return verdict(&answer)
}

// Answer is what a home has answered in a line of a trunk.
func Answer(b []byte) error {
	var answer clusterv1.RelayAnswer
	if err := proto.Unmarshal(b, &answer); err != nil {
		return err
	}
	return verdict(&answer)
}

func verdict(answer *clusterv1.RelayAnswer) error {
	if !answer.Accepted {
		return Refused(answer.Reason)
	}
	return nil
}
