package proxy

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// ListenForRoutes opens a proxy port for the routes to a node's embedded NATS server, which listens on
// address. Use the result as nats.cluster_listen, which the other servers learn from their
// configuration, from the ring and from each other.
func (n *Network) ListenForRoutes(node, address string) (string, error) {
	n.servers.addresses.Store(node, address)
	return n.Listen(node, address, n.servers.readConnect)
}

// routeSenders identifies the node that has opened a route. A route begins with the ID of the
// dialing server, which is random and changes at each start. The zero value is ready for use.
type routeSenders struct {
	addresses sync.Map // the real route address by node
	nodes     sync.Map // the node by server ID
}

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
		return "", nil, fmt.Errorf("proxy: no node runs the NATS server %q", connect.Name)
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
