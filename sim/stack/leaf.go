package stack

import (
	"context"
	"net"
	"reflect"
	"time"
	"unsafe"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/leaf"
	"hawser/sim/stack/network"
)

// leafSockets routes a node's leaf connections to other regions through the simulated network.
// nats-server has no public way to replace the sockets of leaf connections, so this file uses its
// private fields and methods. If a new version changes them, TestRegions fails. See
// cluster/fabric/embedded/INTERNALS.md.
type leafSockets struct{ process *network.Process }

var _ leaf.Sockets = leafSockets{}

// Attach implements leaf.Sockets.
func (l leafSockets) Attach(leafServer any) {
	s := leafServer.(*server.Server)
	fields := reflect.ValueOf(s).Elem()
	setPrivate(fields.FieldByName("leafNodeOpts").FieldByName("dialer"), l.dial)
	// nats-server normally builds this INFO message when it opens its leaf port, but no real port
	// is opened here.
	setPrivate(fields.FieldByName("leafNodeInfo"), server.Info{
		ID:            s.ID(),
		Name:          s.Name(),
		Version:       server.VERSION,
		AuthRequired:  true,
		MaxPayload:    leaf.MaxPayloadBytes,
		Headers:       true,
		Proto:         server.MsgTraceProto,
		InfoOnConnect: true,
	})
}

func setPrivate(field reflect.Value, value any) {
	reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem().Set(reflect.ValueOf(value))
}

func (l leafSockets) dial(via, address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return l.process.DialContext(ctx, via, address)
}

// Connect implements leaf.Sockets.
func (l leafSockets) Connect(s any, timeout time.Duration) (net.Conn, error) {
	listener, err := l.process.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	near, err := l.dial("tcp", listener.Addr().String(), timeout)
	if err != nil {
		return nil, err
	}
	far, err := listener.Accept()
	if err != nil {
		_ = near.Close()
		return nil, err
	}
	createLeafNode(s.(*server.Server), far, nil, nil, nil)
	return near, nil
}

// createLeafNode is the private nats-server method that handles a leaf connection. The last three
// arguments are nil for a connection that the server has accepted.
//
//go:linkname createLeafNode github.com/nats-io/nats-server/v2/server.(*Server).createLeafNode
func createLeafNode(s *server.Server, conn net.Conn, url, remote, websocket *struct{}) *struct{}
