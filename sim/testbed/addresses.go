package testbed

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"hawser/proto/support/freeport"
)

// Addresses holds the addresses that a server prints as a line of JSON when it starts listening. For hawser,
// that line is the log record "serving".
type Addresses struct {
	Edge  string `json:"edge"`
	Admin string `json:"admin"`
	NATS  string `json:"nats"`
}

// AnyPorts returns the flags that make a node choose its own ports on host. See Node.AwaitAddresses.
func AnyPorts(host string) []string {
	at := host + ":0"
	return []string{"--edge.listen=" + at, "--admin.listen=" + at, "--nats.listen=" + at, "--cluster.listen=" + at}
}

// AwaitAddresses waits until the node has printed its Addresses, and copies them to the node's fields.
func (n *Node) AwaitAddresses(ctx context.Context) error {
	err := n.Process().Await(ctx, func(context.Context) error {
		at := n.printed.Load()
		if at == nil {
			return errors.New("the output contains no addresses")
		}
		n.Edge, n.Admin, n.NATS = at.Edge, at.Admin, at.NATS
		return nil
	})
	if err != nil {
		return fmt.Errorf("%s did not start listening: %w\n%s", n.ID, err, n.Log)
	}
	return nil
}

// recordAddresses stores the addresses in a line of output, if the line contains them.
func (n *Node) recordAddresses(line []byte) {
	if !bytes.Contains(line, []byte(`"edge"`)) { // avoids decoding the whole log
		return
	}
	var at Addresses
	if err := json.Unmarshal(line, &at); err == nil && at.Edge != "" && at.Admin != "" {
		n.printed.Store(&at)
	}
}

// FreeAddresses returns n unused addresses, each on a new loopback address.
func FreeAddresses(n int) ([]string, error) { return freeAddresses(n, Loopback) }

// FreeAddressesOn returns n unused addresses on one host.
func FreeAddressesOn(host string, n int) ([]string, error) {
	return freeAddresses(n, func() string { return host })
}

func freeAddresses(n int, nextHost func() string) ([]string, error) {
	var free freeport.Reservation
	defer free.Release()
	all := make([]string, n)
	for i := range all {
		if err := pickAddresses(&free, nextHost(), &all[i]); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// pickAddresses sets each address to a free port on host.
func pickAddresses(free *freeport.Reservation, host string, addresses ...*string) (err error) {
	for _, address := range addresses {
		if *address, err = free.Pick(host); err != nil {
			return err
		}
	}
	return nil
}
