package stack

import (
	"errors"
	"net"
	"sync"
	"time"
	_ "unsafe" // for linkname

	"github.com/nats-io/nats-server/v2/server"

	"hawser/sim/stack/network"
)

// broker is a NATS server with streams on a machine of its own. Its routes
// dial by themselves, so there is one; a cluster of them is tier S3's.
type broker struct {
	host *network.Host
	dir  string // of its streams: they survive a restart

	server    *server.Server // nil while it is stopped
	listener  net.Listener
	accepting sync.WaitGroup
}

// brokerPort is where it listens.
const brokerPort = "4222"

func (b *broker) address() string { return net.JoinHostPort(b.host.IP(), brokerPort) }

func (b *broker) url() string { return "nats://" + b.address() }

// start runs the server. It takes connections of the simulated network, as
// those that it would accept.
func (b *broker) start() error {
	var err error
	b.server, err = server.NewServer(&server.Options{ServerName: "nats", DontListen: true, NoSigs: true, NoLog: true,
		JetStream: true, StoreDir: b.dir, JetStreamMaxMemory: 1 << 30, JetStreamMaxStore: 1 << 30})
	if err != nil {
		return err
	}
	b.server.Start()
	b.host.SetPrompt(true) // or the first Publish during a reconnect stops the clock
	if b.listener, err = b.host.Listen("tcp", ":"+brokerPort); err != nil {
		return err
	}
	running, listener := b.server, b.listener
	b.accepting.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			createClient(running, conn)
		}
	})
	deadline := time.Now().Add(10 * time.Second)
	for !b.server.JetStreamEnabled() {
		if time.Now().After(deadline) {
			return errors.New("stack: NATS has no streams after 10 s")
		}
		time.Sleep(10 * time.Millisecond)
	}
	return nil
}

// stop ends the server as TERM does; its clients see their connections end.
func (b *broker) stop() {
	if b.server == nil {
		return
	}
	if b.listener != nil {
		_ = b.listener.Close()
	}
	b.accepting.Wait()
	b.server.Shutdown()
	b.server.WaitForShutdown()
	b.server, b.listener = nil, nil
}

// createClient is what the server does with a connection that it has accepted.
//
//go:linkname createClient github.com/nats-io/nats-server/v2/server.(*Server).createClient
func createClient(s *server.Server, conn net.Conn) *struct{}
