//go:build slow

package machines

import (
	"bytes"
	"encoding/binary"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// capture records the TCP payloads that some machines send through their network cables.
type capture struct {
	addresses []string
	sockets   []*os.File
	readers   sync.WaitGroup

	mu      sync.Mutex
	between map[string][]byte // payloads between the machines, by direction and ports
	ports   map[uint16]int    // bytes between the machines, by destination port
	outside []byte            // payloads to all other hosts
}

func startCapture(t *testing.T, machines []*machine) *capture {
	t.Helper()
	c := &capture{between: map[string][]byte{}, ports: map[uint16]int{}}
	for _, m := range machines {
		c.addresses = append(c.addresses, m.address())
	}
	everything := binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL}) // in network byte order
	for _, m := range machines {
		port, err := net.InterfaceByName(m.port())
		must(t, err)
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		must(t, err)
		must(t, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 32<<20))
		must(t, unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: everything, Ifindex: port.Index}))
		socket := os.NewFile(uintptr(fd), m.port())
		c.sockets = append(c.sockets, socket)
		c.readers.Go(func() {
			for packet := make([]byte, 1<<17); ; {
				n, err := socket.Read(packet)
				if err != nil {
					return
				}
				c.record(m.address(), packet[:n])
			}
		})
	}
	t.Cleanup(c.stop)
	return c
}

// record stores the payload of an IPv4 packet if it is a TCP segment from the given address.
func (c *capture) record(sender string, packet []byte) {
	if len(packet) < 40 || packet[0]>>4 != 4 || packet[9] != unix.IPPROTO_TCP ||
		netip.AddrFrom4([4]byte(packet[12:])).String() != sender {
		return
	}
	segment := packet[4*int(packet[0]&15):]
	payload := segment[4*int(segment[12]>>4):]
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Contains(c.addresses, netip.AddrFrom4([4]byte(packet[16:])).String()) {
		c.outside = append(c.outside, payload...)
		return
	}
	flow := string(packet[12:20]) + string(segment[:4])
	c.between[flow] = append(c.between[flow], payload...)
	c.ports[binary.BigEndian.Uint16(segment[2:])] += len(payload)
}

func (c *capture) stop() {
	for _, socket := range c.sockets {
		socket.Close()
	}
	c.readers.Wait()
}

// checkPrivate ends the capture and verifies that the machines did not send each other any of the
// secrets in clear text. To prove that the capture works, it also expects traffic on every port
// of the cluster, and the text "public" in the traffic to other hosts.
func (c *capture) checkPrivate(t *testing.T, public string, secrets map[string]string) {
	t.Helper()
	c.stop()
	if !bytes.Contains(c.outside, []byte(public)) {
		t.Errorf("%q is missing from the unencrypted traffic to clients", public)
	}
	for _, port := range []uint16{6222, 8070, 8090} {
		if c.ports[port] == 0 {
			t.Errorf("no traffic to port %d was captured", port)
		}
	}
	total := 0
	for flow, data := range c.between {
		total += len(data)
		for name, secret := range secrets {
			if bytes.Contains(data, []byte(secret)) {
				t.Errorf("%s was sent in clear text; the addresses and ports are % d", name, []byte(flow))
			}
		}
	}
	t.Logf("searched %d bytes in %d flows between the nodes", total, len(c.between))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
