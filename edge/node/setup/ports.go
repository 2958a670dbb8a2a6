package setup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/node/config"
	"hawser/proto/support/ticks"
)

const (
	// dialTimeout allows for two lost SYNs.
	dialTimeout = 5 * time.Second
	// A refused connection is retried every redialInterval, for up to redialTimeout.
	redialInterval, redialTimeout = 100 * time.Millisecond, 5 * time.Second
)

// clusterPort is an address that the other nodes must be able to reach.
type clusterPort struct{ key, address string }

// clusterPorts returns the addresses at which other nodes connect to a node with configuration c.
func clusterPorts(c config.Config) []clusterPort {
	return portsOf(api.EnrollmentMember{
		AdminURL:  c.AdminURL(c.Admin.Listen),
		PeerAddr:  cmp.Or(c.Cluster.Advertise, c.Cluster.Listen),
		NATSRoute: c.Resolve().NATSRoute(),
	})
}

func portsOf(m api.EnrollmentMember) []clusterPort {
	all := []clusterPort{{"admin.listen", hostPort(m.AdminURL)}, {"cluster.listen", m.PeerAddr}, {"nats.cluster_listen", m.NATSRoute}}
	return slices.DeleteFunc(all, func(p clusterPort) bool { return p.address == "" })
}

// hostPort returns the address in an HTTPS URL, or "" if it has none.
func hostPort(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" {
		return ""
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443"))
}

// listenAll opens the given addresses, which are indexed by configuration key, to find out whether
// the node can. The caller must call closeAll.
func listenAll(addresses map[string]string) (open map[string]net.Listener, closeAll func(), err error) {
	open = map[string]net.Listener{}
	closeAll = func() {
		for _, l := range open {
			l.Close()
		}
	}
	for _, key := range slices.Sorted(maps.Keys(addresses)) {
		l, err := net.Listen("tcp", addresses[key])
		if errors.Is(err, syscall.EADDRINUSE) {
			err = fmt.Errorf("%s is already in use; stop the program that listens there, or choose another port with --set %s=%s",
				addresses[key], key, net.JoinHostPort(hostOf(addresses[key]), "PORT"))
		}
		if err != nil {
			closeAll()
			return nil, nil, fmt.Errorf("%s: %w", key, err)
		}
		open[key] = l
	}
	return open, closeAll, nil
}

// checkOutbound connects to the ports of all running members.
func checkOutbound(ctx context.Context, members []api.EnrollmentMember) error {
	var dials sync.WaitGroup
	failures := make([]error, 3*len(members))
	for i, member := range members {
		for k, port := range portsOf(member) {
			if !member.Up {
				continue
			}
			dials.Go(func() {
				if err := probePort(ctx, port.address); err != nil {
					failures[3*i+k] = fmt.Errorf("this machine cannot reach node %s at %s (%s): %s",
						member.ID, port.address, port.key, explainDial(port.address, err))
				}
			})
		}
	}
	dials.Wait()
	return errors.Join(failures...)
}

// probePort connects to a member's port. It retries a refused connection, because some ports are closed
// briefly while the member becomes a core node or is upgraded in place.
func probePort(ctx context.Context, address string) (err error) {
	retries, cancel := context.WithTimeout(ctx, redialTimeout)
	defer cancel()
	_ = ticks.Await(retries, redialInterval, func() bool { // after a timeout, err is the last refusal
		var conn net.Conn
		conn, err = (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address)
		if err == nil {
			conn.Close()
		}
		return !errors.Is(err, syscall.ECONNREFUSED)
	})
	return err
}

// explainDial describes why a connection to address failed, and what to do about it.
func explainDial(address string, err error) string {
	var lookup *net.DNSError
	switch {
	case errors.As(err, &lookup):
		return fmt.Sprintf("the name %s cannot be resolved (%s)", lookup.Name, lookup.Err)
	case errors.Is(err, syscall.ECONNREFUSED):
		return "the connection was refused; check that the node is running, and that no firewall rejects TCP port " + portOf(address)
	case os.IsTimeout(err):
		return "there was no response; check the address, and allow TCP port " + portOf(address) + " between the nodes in the firewall"
	}
	return fmt.Sprintf("%v; check the address, and allow TCP port %s between the nodes in the firewall", err, portOf(address))
}

// checkInbound verifies that the node can open all of its listeners, and that the leader can
// connect to those that other nodes need.
func checkInbound(ctx context.Context, cluster *adminclient.Client, secret string, c config.Config) error {
	var greeters sync.WaitGroup
	defer greeters.Wait()
	open, closeAll, err := listenAll(c.ListenAddresses())
	if err != nil {
		return err
	}
	defer closeAll()
	check, ports := api.CheckPorts{Token: secret, Greeting: rand.Text()}, clusterPorts(c)
	for _, port := range ports {
		check.Addresses = append(check.Addresses, port.address)
		greeters.Go(func() { greet(open[port.key], check.Greeting) })
	}
	checked, err := cluster.CheckPorts(ctx, check)
	if err != nil {
		return err
	}
	var failures []error
	for _, port := range ports {
		if slices.Contains(checked.Unreachable, port.address) {
			failures = append(failures, fmt.Errorf("node %s cannot reach this machine at %s (%s); allow TCP port %s between the nodes in the firewall",
				checked.From, port.address, port.key, portOf(port.address)))
		}
	}
	if len(failures) == len(ports) {
		failures = append(failures, errors.New("if the other nodes reach this machine at a different address, specify it with --address"))
	}
	return errors.Join(failures...)
}

// greet sends text on every connection until l is closed.
func greet(l net.Listener, text string) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		_, _ = io.WriteString(conn, text) // the leader reports a greeting that does not arrive
		conn.Close()
	}
}
