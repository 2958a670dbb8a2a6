package leaf

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

const (
	// MaxPayloadBytes is the maximum size of a message.
	MaxPayloadBytes = 5 << 20
	// maxPendingBytes limits the data that waits for one connection. The caller's flow control
	// must stay below it.
	maxPendingBytes = 128 << 20

	startTimeout     = 30 * time.Second
	handshakeTimeout = 10 * time.Second
	// A silent connection is closed after maxPingsOut unanswered pings, and then dialed again.
	// The pings wait behind the data, so the limit must allow for a congested link.
	pingInterval      = 2 * time.Second
	maxPingsOut       = 7
	reconnectInterval = 500 * time.Millisecond
	dialTimeout       = 3 * time.Second

	user = "link"
)

// Config describes one end of a link.
type Config struct {
	// Name must be unique among the servers of the link. A new connection from a server replaces
	// that server's previous connection.
	Name string
	// Dial is the TLS configuration of a server that dials. If it is nil, the server takes
	// connections through Serve instead.
	Dial *tls.Config
	// Subjects lists the subjects to receive.
	Subjects []string
	// Receive is called in order for the messages on each subject. It owns data and must not block.
	Receive func(data []byte)
	// Sockets is nil except in the simulator.
	Sockets Sockets
}

// Sockets replaces the operating system's sockets for leaf connections.
//
// The argument s is a *server.Server. Its type is not stated, because every package that passes a
// Sockets on would compile the generic code of nats-server again (go.dev/issue/56718).
type Sockets interface {
	// Attach makes a server dial through the replacement. It is called before the server starts.
	Attach(s any)
	// Connect replaces a connection to the server's loopback port.
	Connect(s any, timeout time.Duration) (net.Conn, error)
}

// Server is one end of a link.
type Server struct {
	// Immutable after Start.
	cfg      Config
	password string // keeps other local processes away from the loopback port
	server   *server.Server
	client   *nats.Conn
	address  string // the loopback port for leaf connections; empty if the server dials
}

// Start starts a server without any leaf connections.
func Start(cfg Config) (_ *Server, err error) {
	s := &Server{cfg: cfg, password: rand.Text()}
	if s.server, err = server.NewServer(s.options(nil)); err != nil {
		return nil, fmt.Errorf("leaf: %w", err)
	}
	if cfg.Sockets != nil {
		cfg.Sockets.Attach(s.server)
	}
	defer func() {
		if err != nil {
			s.Close()
		}
	}()
	s.server.Start()
	if !s.server.ReadyForConnections(startTimeout) {
		return nil, fmt.Errorf("leaf: the NATS server of the link did not start within %v", startTimeout)
	}
	if cfg.Dial == nil && cfg.Sockets == nil {
		state, err := s.server.Varz(nil)
		if err != nil {
			return nil, fmt.Errorf("leaf: %w", err)
		}
		s.address = net.JoinHostPort(state.LeafNode.Host, strconv.Itoa(state.LeafNode.Port))
	}
	if err := s.subscribe(); err != nil {
		return nil, fmt.Errorf("leaf: %w", err)
	}
	return s, nil
}

func (s *Server) options(addresses []string) *server.Options {
	off := server.CompressionOpts{Mode: server.CompressionOff} // compression would also put a line before CONNECT
	o := &server.Options{ServerName: s.cfg.Name, DontListen: true, NoSigs: true, NoLog: true, NoSystemAccount: true,
		MaxPayload: MaxPayloadBytes, MaxPending: maxPendingBytes,
		LeafNode: server.LeafNodeOpts{
			IsolateLeafnodeInterest: true,
			NoAdvertise:             true,
			Compression:             off,
			PingInterval:            pingInterval,
			MaxPingsOut:             maxPingsOut,
			ReconnectInterval:       reconnectInterval,
			DialTimeout:             dialTimeout,
		}}
	if l := &o.LeafNode; s.cfg.Dial == nil {
		l.Username, l.Password, l.AuthTimeout = user, s.password, handshakeTimeout.Seconds()
		if s.cfg.Sockets == nil {
			l.Host, l.Port = "127.0.0.1", server.RANDOM_PORT
		}
	}
	for _, address := range addresses {
		o.LeafNode.Remotes = append(o.LeafNode.Remotes, &server.RemoteLeafOpts{
			URLs:                    []*url.URL{{Scheme: "tls", Host: address}},
			TLS:                     true,
			TLSConfig:               s.cfg.Dial.Clone(),
			TLSHandshakeFirst:       true,
			TLSTimeout:              handshakeTimeout.Seconds(),
			FirstInfoTimeout:        handshakeTimeout,
			Compression:             off,
			IgnoreDiscoveredServers: true,
		})
	}
	return o
}

// subscribe connects the server's only client.
func (s *Server) subscribe() (err error) {
	s.client, err = nats.Connect("", nats.InProcessServer(s.server), nats.Timeout(startTimeout), nats.MaxReconnects(-1),
		nats.ReconnectWait(reconnectInterval),
		// The caller detects lost messages.
		nats.ReconnectBufSize(-1), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	if err != nil {
		return err
	}
	for _, subject := range s.cfg.Subjects {
		sub, err := s.client.Subscribe(subject, func(m *nats.Msg) { s.cfg.Receive(m.Data) })
		if err != nil {
			return err
		}
		if err := sub.SetPendingLimits(-1, maxPendingBytes); err != nil {
			return err
		}
	}
	return nil
}

// SetAddresses sets the servers to dial, as host:port. It keeps the connections to the addresses
// that remain. It must not be called concurrently.
func (s *Server) SetAddresses(addresses []string) error {
	if err := s.server.ReloadOptions(s.options(addresses)); err != nil {
		return fmt.Errorf("leaf: %w", err)
	}
	return nil
}

// Publish sends a message to the subscribers on the other side. It can block briefly.
func (s *Server) Publish(subject string, data []byte) error { return s.client.Publish(subject, data) }

// Connections returns the number of leaf connections.
func (s *Server) Connections() int { return s.server.NumLeafNodes() }

// Serve uses conn as a leaf connection until it ends or the server is closed. The caller must have
// authenticated the other end. Serve closes conn.
func (s *Server) Serve(conn net.Conn) error {
	var copying sync.WaitGroup
	defer copying.Wait()
	defer conn.Close()
	local, err := s.connectLocally()
	if err != nil {
		return fmt.Errorf("leaf: %w", err)
	}
	defer local.Close()

	copying.Go(func() {
		_, _ = io.Copy(timedWriter{conn}, local)
		_ = conn.SetDeadline(time.Now())
		_ = local.Close()
	})
	reader := bufio.NewReader(conn)
	line, err := reader.ReadSlice('\n') // the server's AuthTimeout limits the wait
	if err == nil {
		line, err = s.addPassword(line)
	}
	if err == nil {
		_, err = io.Copy(local, io.MultiReader(bytes.NewReader(line), reader))
	}
	return err
}

func (s *Server) connectLocally() (net.Conn, error) {
	if s.cfg.Sockets != nil {
		return s.cfg.Sockets.Connect(s.server, handshakeTimeout)
	}
	return net.DialTimeout("tcp", s.address, handshakeTimeout)
}

// timedWriter fails if a write makes no progress for handshakeTimeout.
type timedWriter struct{ conn net.Conn }

func (w timedWriter) Write(p []byte) (int, error) {
	_ = w.conn.SetWriteDeadline(time.Now().Add(handshakeTimeout)) // if the connection is closed, the write fails too
	return w.conn.Write(p)
}

// addPassword adds the credentials of the loopback port to a CONNECT line.
func (s *Server) addPassword(line []byte) ([]byte, error) {
	var fields map[string]json.RawMessage
	body, ok := bytes.CutPrefix(line, []byte("CONNECT "))
	if !ok || json.Unmarshal(body, &fields) != nil || fields == nil {
		return nil, errors.New("leaf: the connection did not start with CONNECT")
	}
	fields["user"], fields["pass"] = []byte(strconv.Quote(user)), []byte(strconv.Quote(s.password))
	body, err := json.Marshal(fields)
	return fmt.Appendf(nil, "CONNECT %s\r\n", body), err
}

// Close closes all connections and waits for the server to stop. If the server dials, nats-server
// first waits for the timeouts of its handshakes and blocked writes.
func (s *Server) Close() {
	s.server.Shutdown()
	if s.client != nil {
		s.client.Close()
	}
	s.server.WaitForShutdown()
}
