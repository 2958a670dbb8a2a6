package stack

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/sim/stack/network"
)

// storeLimit is large, because each stream reserves its maximum size, which the user's rules determine.
const storeLimit = 1 << 40

// broker is a standalone NATS server with JetStream that runs on its own simulated host.
// Routes between servers need a patched nats-server, so only package clustered and tier S3
// test NATS clusters.
type broker struct {
	host *network.Host
	dir  string // JetStream storage directory, preserved across restarts

	server    *server.Server // nil while the server is stopped
	listener  net.Listener
	accepting sync.WaitGroup
	relaying  sync.WaitGroup
	outages   int // number of active faults that stop the server
}

// brokerPort is the port on which the NATS server accepts clients.
const brokerPort = "4222"

func (b *broker) address() string { return net.JoinHostPort(b.host.IP(), brokerPort) }

func (b *broker) url() string { return "nats://" + b.address() }

// start launches the NATS server and passes it the connections accepted on the simulated
// network.
func (b *broker) start() error {
	var err error
	b.server, err = server.NewServer(&server.Options{ServerName: "nats", DontListen: true, NoSigs: true, NoLog: true,
		JetStream: true, StoreDir: b.dir, JetStreamMaxMemory: storeLimit, JetStreamMaxStore: storeLimit})
	if err != nil {
		return err
	}
	b.server.Start()
	b.host.SetPrompt(true) // otherwise, calling Publish during a reconnect would stop virtual time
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
			b.relay(running, conn)
		}
	})
	deadline := time.Now().Add(10 * time.Second)
	for !b.server.JetStreamEnabled() {
		if time.Now().After(deadline) {
			return errors.New("stack: JetStream did not start within 10 s")
		}
		time.Sleep(10 * time.Millisecond)
	}
	return nil
}

// stop shuts the server down gracefully and closes its client connections.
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
	b.relaying.Wait()
	b.server, b.listener = nil, nil
}

func (b *broker) beginOutage() {
	b.stop()
	b.outages++
}

func (b *broker) endOutage() error {
	b.outages--
	if b.outages > 0 {
		return nil // another outage is still active
	}
	b.host.Restart() // does nothing unless the host has crashed
	return b.start()
}

// relay connects an accepted connection to the server until either side closes it.
func (b *broker) relay(s *server.Server, conn net.Conn) {
	inner, err := s.InProcessConn()
	if err != nil {
		_ = conn.Close()
		return
	}
	for _, ends := range [][2]net.Conn{{conn, inner}, {inner, conn}} {
		b.relaying.Go(func() {
			_, _ = io.Copy(ends[0], ends[1])
			_, _ = conn.Close(), inner.Close()
		})
	}
}
