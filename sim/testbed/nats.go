package testbed

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/proto/support/freeport"
	"hawser/sim/testbed/proxy"
)

// NATSServer is a NATS server that runs in successive processes on the same address and the same data.
// Only one goroutine at a time may start or kill it.
type NATSServer struct {
	*Process // the current or the most recent process; nil before the first start

	spec    natsSpec
	program []string
	log     io.Writer
}

// natsSpec configures a server. It is passed as a JSON argument to the program that calls ServeNATS.
type natsSpec struct {
	Name   string   `json:"name"`
	Listen string   `json:"listen"` // address on which the server accepts NATS clients
	Route  string   `json:"route"`  // address on which the server accepts other NATS servers
	Routes []string `json:"routes"` // cluster addresses of the other servers
	Store  string   `json:"store"`  // JetStream storage directory
}

// NATSConfig describes a standalone NATS server or a NATS cluster.
type NATSConfig struct {
	Names   []string       // one for each server; a standalone server's name may be empty
	Program []string       // the command line of a program that calls ServeNATS with its last argument
	Dir     string         // the directory for the servers' data
	Network *proxy.Network // carries the routes; required for several servers
	Log     io.Writer      // receives the servers' output; nil discards it
}

// NewNATSServers assigns addresses to the servers. It does not start them.
func NewNATSServers(cfg NATSConfig) (all []*NATSServer, err error) {
	var free freeport.Reservation
	defer free.Release()
	for _, name := range cfg.Names {
		s := &NATSServer{
			spec:    natsSpec{Name: name, Store: filepath.Join(cfg.Dir, name)},
			program: cfg.Program,
			log:     cfg.Log,
		}
		if err := pickAddresses(&free, Loopback(), &s.spec.Listen, &s.spec.Route); err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	for _, from := range all {
		for _, to := range all {
			if from == to {
				continue
			}
			at, err := cfg.Network.Listen(to.Name(), to.spec.Route, proxy.From(from.Name()))
			if err != nil {
				return nil, err
			}
			from.spec.Routes = append(from.spec.Routes, at)
		}
	}
	return all, nil
}

// Name returns the name of the server, which is also its endpoint on a proxy.Network.
func (s *NATSServer) Name() string { return s.spec.Name }

// URL returns the URL that reaches the server without a proxy.
func (s *NATSServer) URL() string { return "nats://" + s.spec.Listen }

// Start runs the server in a new process without waiting for it to listen.
func (s *NATSServer) Start() error {
	spec, err := json.Marshal(s.spec)
	if err != nil {
		return err
	}
	p, err := Start(exec.Command(s.program[0], append(slices.Clone(s.program[1:]), string(spec))...), s.log)
	if err == nil {
		s.Process = p
	}
	return err
}

// AwaitReady waits until the server accepts clients. It fails if the server exits.
func (s *NATSServer) AwaitReady(ctx context.Context) error {
	err := s.Await(ctx, func(context.Context) error {
		nc, err := nats.Connect(s.URL(), nats.NoReconnect())
		if err == nil {
			nc.Close()
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("the NATS server at %s did not become ready: %w", s.URL(), err)
	}
	return nil
}

// Kill kills the server if it is running, and waits for it to exit.
func (s *NATSServer) Kill() {
	if s.Process != nil {
		s.Process.Kill()
	}
}

// natsStart is the time allowed for a server to start listening.
const natsStart = time.Minute

// ServeNATS runs a NATS server until stdin is closed, which happens when the parent exits.
// The simulator runs NATS in separate processes so that it can kill a server without
// killing a node.
func ServeNATS(spec string, stdin io.Reader) error {
	var s natsSpec
	if err := json.Unmarshal([]byte(spec), &s); err != nil {
		return fmt.Errorf("testbed: nats-server: %w", err)
	}
	options, err := natsOptions(s)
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

// ServeNATSFile runs a NATS server as "nats-server -c file" does, with its log and its signal handlers.
func ServeNATSFile(file string) error {
	options, err := server.ProcessConfigFile(file)
	if err != nil {
		return err
	}
	s, err := server.NewServer(options)
	if err != nil {
		return err
	}
	s.ConfigureLogger()
	if err := server.Run(s); err != nil {
		return err
	}
	s.WaitForShutdown()
	return nil
}

// natsOptions is not a method, because every package that uses a Cluster would then compile the
// generic code of nats-server again (go.dev/issue/56718).
func natsOptions(s natsSpec) (*server.Options, error) {
	o := &server.Options{ServerName: s.Name, NoSigs: true, NoLog: true, JetStream: true, StoreDir: s.Store}
	var err error
	if o.Host, o.Port, err = hostPort(s.Listen); err != nil || len(s.Routes) == 0 {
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
