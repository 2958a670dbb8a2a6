package chaos

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"hawser/edge/node"
	"hawser/edge/node/config"
)

// ServeNode runs a node until it receives SIGTERM. Unlike "hawser serve", it lets the embedded
// NATS server accept routes on routeListen, so that a proxy can own the advertised address.
func ServeNode(ctx context.Context, file, routeListen string, log io.Writer) error {
	cfg, err := config.Load(config.Sources{Base: config.Default(), File: file})
	if err != nil {
		return err
	}
	n, err := node.NewOn(node.Host{RouteListen: routeListen}, cfg, slog.New(slog.NewJSONHandler(log, nil)))
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	return n.Run(ctx)
}

// proxyRoutes puts a proxy in front of a machine's route port if the scenario asks for it. The
// proxy's address becomes nats.cluster_listen, which the other servers learn from their
// configuration, from the ring and from each other.
func (w *world) proxyRoutes(m *machine) (err error) {
	if !w.scenario.Proxied {
		return nil
	}
	m.route = m.config.NATS.ClusterListen
	w.servers.add(m.id, m.route)
	m.config.NATS.ClusterListen, err = w.network.Listen(loopback(0), m.id, m.route, w.servers.readConnect)
	return err
}

// routeSenders identifies the node that has opened a route. A route begins with the ID of the
// dialing server, which is random and changes at each start. The zero value is ready for use.
type routeSenders struct {
	addresses sync.Map // the real route address by node
	nodes     sync.Map // the node by server ID
}

func (r *routeSenders) add(node, address string) { r.addresses.Store(node, address) }

// readConnect is a callback for Network.Listen.
func (r *routeSenders) readConnect(c net.Conn) (from string, read []byte, err error) {
	var connect struct{ Name string }
	if read, err = readOperation(c, greetWithin, &connect); err != nil {
		return "", nil, err
	}
	if _, known := r.nodes.Load(connect.Name); !known {
		r.learnIDs()
	}
	node, known := r.nodes.Load(connect.Name)
	if !known {
		return "", nil, fmt.Errorf("chaos: no node runs the NATS server %q", connect.Name)
	}
	return node.(string), read, nil
}

// learnIDs reads the ID of every running server from the greeting on its route port.
func (r *routeSenders) learnIDs() {
	const timeout = time.Second // a paused node accepts the connection but does not greet
	for node, address := range r.addresses.Range {
		c, err := net.DialTimeout("tcp", address.(string), timeout)
		if err != nil {
			continue // the node is down
		}
		var info struct {
			ID string `json:"server_id"`
		}
		if _, err := readOperation(c, timeout, &info); err == nil {
			r.nodes.Store(info.ID, node)
		}
		_ = c.Close() // nothing was written
	}
}

// readOperation decodes the JSON argument of the first NATS operation on c. It returns all bytes
// that it has read, which may extend beyond that operation.
func readOperation(c net.Conn, timeout time.Duration, argument any) ([]byte, error) {
	_ = c.SetReadDeadline(time.Now().Add(timeout)) // if this call fails, the next read also fails
	var read bytes.Buffer
	line, err := bufio.NewReader(io.TeeReader(c, &read)).ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	_ = c.SetReadDeadline(time.Time{}) // if this call fails, the next read also fails
	_, text, _ := bytes.Cut(line, []byte(" "))
	return read.Bytes(), json.Unmarshal(text, argument)
}
