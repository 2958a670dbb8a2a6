package testbed

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/node/config"
)

const (
	// StepTimeout limits the wait for a node to start, drain or upgrade.
	StepTimeout    = 3 * time.Minute
	requestTimeout = 5 * time.Second
	pollInterval   = 100 * time.Millisecond
	// minPollInterval is the first pause of Process.Await. Later pauses grow to pollInterval.
	minPollInterval = 5 * time.Millisecond
)

// web keeps no idle connections, which would count as resources of the server under test.
var web = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// Launcher builds the command for a child process with the given arguments.
type Launcher func(args ...string) (*exec.Cmd, error)

// Program returns a Launcher that runs the binary at the given path in the environment that Environ returns.
func Program(path string) Launcher {
	return func(args ...string) (*exec.Cmd, error) {
		command := exec.Command(path, args...)
		command.Env = Environ()
		return command, nil
	}
}

// Settings holds configuration keys, such as "edge.listen", with their values.
type Settings map[string]any

// Node is one server of a cluster. Its addresses and its data survive a restart. A caller can also fill in a
// Node to run a server with its own arguments. Only one goroutine at a time may start, stop or configure a Node.
type Node struct {
	// Immutable after the first start, except that AwaitAddresses sets Edge, Admin and NATS.
	ID               string
	Args             []string
	Host             string        // the node's own loopback address
	Edge, Admin, API string        // host:port
	NATS             string        // the URL of the node's NATS server
	Health           string        // the path under Admin that reports readiness; the default is /readyz
	RequestTimeout   time.Duration // limits a health check or a request for metrics; the default is 5s
	Log              *Tail
	Output           io.Writer    // if set, receives a copy of everything that is written to Log
	Disk             *Disk        // nil unless Config.SmallDisks is set
	Dir              string       // the configuration directory; empty unless Cluster.SetUp has configured the node
	credentials      *credentials // nil unless Cluster.SetUp has configured the node

	Launch Launcher // builds the command for the next start
	// Settings take effect when Configure writes them and the node reads its file. Start calls Configure.
	Settings Settings
	file     string
	process  atomic.Pointer[Process]
	printed  atomic.Pointer[Addresses] // the latest addresses in the output of the process
}

// serveArgs returns the arguments that run a node with the given configuration file. If routeListen is not
// empty, the program must call ServeNode.
func serveArgs(file, routeListen string) []string {
	if routeListen != "" {
		return []string{"sim", "node", file, routeListen}
	}
	return []string{"serve", "--config=" + file}
}

// Configure writes the node's configuration file.
func (n *Node) Configure() error {
	if n.file == "" {
		return nil
	}
	return n.Settings.Write(n.file)
}

// Write writes the settings as a configuration file. It leaves an identical file alone, because a node
// takes a new modification time for an edit.
func (s Settings) Write(file string) error {
	document := map[string]any{}
	for path, value := range s {
		if section, key, nested := strings.Cut(path, "."); !nested {
			document[path] = value
		} else if keys, exists := document[section].(Settings); exists {
			keys[key] = value
		} else {
			document[section] = Settings{key: value}
		}
	}
	text, err := json.MarshalIndent(document, "", "  ") // JSON is valid YAML
	if err != nil {
		return err
	}
	if old, err := os.ReadFile(file); err == nil && bytes.Equal(old, text) {
		return nil
	}
	return os.WriteFile(file, text, 0o600)
}

// Config writes the node's configuration file and returns the configuration that the node will read from it.
func (n *Node) Config() (config.Config, error) {
	if err := n.Configure(); err != nil {
		return config.Config{}, err
	}
	return config.Load(config.Sources{Base: config.Default(), File: n.file})
}

// Start starts a process without waiting for it to become ready.
func (n *Node) Start() error {
	if n.Log == nil {
		n.Log = NewTail(nil)
	}
	command, err := n.Launch(n.Args...)
	if err := errors.Join(err, n.Configure()); err != nil {
		return fmt.Errorf("start %s: %w", n.ID, err)
	}
	n.printed.Store(nil)
	out := io.MultiWriter(n.Log, NewTail(n.recordAddresses))
	if n.Output != nil {
		out = io.MultiWriter(n.Output, out)
	}
	p, err := Start(command, out)
	if err != nil {
		return fmt.Errorf("start %s: %w", n.ID, err)
	}
	n.process.Store(p)
	return nil
}

// Process returns the current or the most recent process, or nil before the first start.
func (n *Node) Process() *Process { return n.process.Load() }

// Kill kills the node if it is running, and waits for it to exit.
func (n *Node) Kill() {
	if p := n.Process(); p != nil {
		p.Kill()
	}
}

// Drain sends SIGTERM and waits for the node to exit.
func (n *Node) Drain(ctx context.Context) error {
	ctx, cancel := withStepTimeout(ctx)
	defer cancel()
	if err := n.Process().Stop(ctx, syscall.SIGTERM); err != nil {
		return fmt.Errorf("stop %s: %w\n%s", n.ID, err, n.Log)
	}
	return nil
}

// Upgrade makes the node replace its binary in place. The node also applies its current Settings.
func (n *Node) Upgrade(ctx context.Context) (*api.Upgrade, error) {
	ctx, cancel := context.WithTimeout(ctx, StepTimeout)
	defer cancel()
	if err := n.Configure(); err != nil {
		return nil, err
	}
	admin := Admin(n)
	u, err := admin.UpgradeNode(ctx, n.ID, api.UpgradeNode{Reason: "soak test"})
	if err == nil {
		u, err = admin.AwaitUpgrade(ctx, n.ID, u.ID)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("upgrade %s: %w", n.ID, err)
	case u.State != api.UpgradeDone:
		return nil, fmt.Errorf("the upgrade of %s ended in the state %q: %s", n.ID, u.State, u.Error)
	}
	return u, nil
}

// Admin returns a client for the admin API of the given nodes. At least one node is required.
func Admin(nodes ...*Node) *adminclient.Client {
	var cfg adminclient.Config
	for _, n := range nodes {
		var url string
		url, cfg.HTTP, cfg.Token = n.adminAccess()
		cfg.URLs = append(cfg.URLs, url)
	}
	c, err := adminclient.New(cfg)
	if err != nil {
		panic(fmt.Sprintf("testbed: invalid admin URLs %v: %v", cfg.URLs, err))
	}
	return c
}

// adminAccess returns the URL of the admin port, a client for it, and a token if the port requires one.
func (n *Node) adminAccess() (url string, client *http.Client, token string) {
	if c := n.credentials; c != nil {
		return "https://" + n.Admin, c.web, c.token
	}
	return "http://" + n.Admin, web, ""
}

// CheckReady returns an error unless the node's health check succeeds.
func (n *Node) CheckReady(ctx context.Context) error {
	_, err := n.get(ctx, cmp.Or(n.Health, "/readyz"))
	return err
}

// Metrics reads the node's metrics.
func (n *Node) Metrics(ctx context.Context) (Metrics, error) {
	text, err := n.get(ctx, "/metrics")
	if err != nil {
		return nil, err
	}
	return ParseMetrics(strings.NewReader(text))
}

// CollectGarbage makes the node free all unused objects, which requires admin.pprof.
func (n *Node) CollectGarbage(ctx context.Context) error {
	ctx, cancel := withStepTimeout(ctx)
	defer cancel()
	for range 2 { // the first collection only moves pooled objects to the victim cache of sync.Pool
		if _, err := n.request(ctx, "/debug/pprof/heap?gc=1"); err != nil {
			return err
		}
	}
	return nil
}

// CPUProfile profiles the node for d, rounded up to whole seconds. It requires admin.pprof.
func (n *Node) CPUProfile(ctx context.Context, d time.Duration) ([]byte, error) {
	profile, err := n.request(ctx, fmt.Sprintf("/debug/pprof/profile?seconds=%d", (d+time.Second-1)/time.Second))
	return []byte(profile), err
}

// Await waits until the node is ready and the check, unless it is nil, accepts the node's metrics. It fails if
// the node exits.
func (n *Node) Await(ctx context.Context, check func(Metrics) error) error {
	err := n.Process().Await(ctx, func(ctx context.Context) error {
		if err := n.CheckReady(ctx); err != nil || check == nil {
			return err
		}
		metrics, err := n.Metrics(ctx)
		if err != nil {
			return err
		}
		return check(metrics)
	})
	if err != nil {
		return fmt.Errorf("%s did not become healthy: %w\n%s", n.ID, err, n.Log)
	}
	return nil
}

// get is like request, but waits for at most n.RequestTimeout.
func (n *Node) get(ctx context.Context, path string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(n.RequestTimeout, requestTimeout))
	defer cancel()
	return n.request(ctx, path)
}

// request returns the body of a successful response from the admin port.
func (n *Node) request(ctx context.Context, path string) (string, error) {
	url, client, token := n.adminAccess()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+path, nil)
	if err != nil {
		return "", err
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s: %s", path, response.Status, strings.TrimSpace(string(body)))
	}
	return string(body), err
}
