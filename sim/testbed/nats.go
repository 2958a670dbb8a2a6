package testbed

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// NATSServer configures a nats-server process. The configuration is passed as a JSON
// argument to the program that calls ServeNATS.
type NATSServer struct {
	Name   string   `json:"name"`
	Listen string   `json:"listen"` // address on which the server accepts NATS clients
	Route  string   `json:"route"`  // address on which the server accepts other NATS servers
	Routes []string `json:"routes"` // cluster addresses of the other servers
	Store  string   `json:"store"`  // JetStream storage directory
}

// Start runs the server in a new process. The program must call ServeNATS with its last argument.
func (s NATSServer) Start(program []string, out io.Writer) (*Process, error) {
	spec, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	return Start(exec.Command(program[0], append(slices.Clone(program[1:]), string(spec))...), out)
}

// natsStart is the time allowed for a server to start listening.
const natsStart = time.Minute

// ServeNATS runs a NATS server until stdin is closed, which happens when the parent exits.
// The simulator runs NATS in separate processes so that it can kill a server without
// killing a node.
func ServeNATS(spec string, stdin io.Reader) error {
	var s NATSServer
	if err := json.Unmarshal([]byte(spec), &s); err != nil {
		return fmt.Errorf("testbed: nats-server: %w", err)
	}
	options, err := s.options()
	if err != nil {
		return fmt.Errorf("testbed: nats-server: %w", err)
	}
	running, err := server.NewServer(options)
	if err != nil {
		return fmt.Errorf("testbed: nats-server: %w", err)
	}
	running.Start()
	if !running.ReadyForConnections(natsStart) {
		return errors.New("testbed: nats-server did not start listening")
	}
	_, _ = io.Copy(io.Discard, stdin) // wait for EOF
	running.Shutdown()
	running.WaitForShutdown()
	return nil
}

func (s NATSServer) options() (*server.Options, error) {
	o := &server.Options{ServerName: s.Name, NoSigs: true, NoLog: true, JetStream: true, StoreDir: s.Store}
	var err error
	if o.Host, o.Port, err = hostPort(s.Listen); err != nil || s.Route == "" {
		return o, err
	}
	// Hide the real addresses so that all traffic goes through the proxies. Each NATS
	// server advertises an unused address, so the servers can reach each other only through
	// their configured routes.
	o.Cluster = server.ClusterOpts{Name: "sim", NoAdvertise: true, Advertise: "127.0.0.1:1"}
	if o.Cluster.Host, o.Cluster.Port, err = hostPort(s.Route); err != nil {
		return nil, err
	}
	for _, at := range s.Routes {
		o.Routes = append(o.Routes, &url.URL{Scheme: "nats", Host: at})
	}
	return o, nil
}

func hostPort(address string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(address)
	if err == nil {
		port, err = strconv.Atoi(text)
	}
	return host, port, err
}
