package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/ring"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/front"
	"hawser/edge/cmd/hawser/internal/remote"
	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
	"hawser/proto/textfile"
)

const (
	// frontTimeout is the minimum idle timeout for the load balancer if
	// edge.balancer_timeout is not set.
	frontTimeout = 75 * time.Second
	// frontWait is the timeout of one long poll for ring changes.
	frontWait = 10 * time.Second
	// frontPause is the delay before retrying a failed update of the load balancer's
	// configuration.
	frontPause = 2 * time.Second

	frontTLSAdvice = "the nodes terminate TLS (acme.domains or edge.tls_cert_file is set); " +
		"for a configuration in TCP mode, see deploy/manual/operate/tls.md#behind-a-tcp-load-balancer"
)

// balancerFile holds the state of one "hawser front" command.
type balancerFile struct {
	remote    *remote.Access
	sources   *command.Sources
	w, stderr io.Writer

	kind       string
	nodeFlags  []string // values of --node
	check      string
	out, run   string
	follow     bool
	configured config.Config
	runPending bool // true until the --run command has succeeded for the current --out file
	// recheck is a state with pools that is to be written once more. A node outside the Raft group
	// receives the tenants shortly after the ring.
	recheck *clusterv1.State

	// The following fields are used only for nginx with --follow.
	monitor front.Monitor
	last    front.Plan // the plan from which the --out file was last written
}

func newFront(p command.Process) *cobra.Command {
	b := &balancerFile{sources: &command.Sources{Base: config.Default(), Environ: p.Environ, Foreign: true}}
	cmd := &cobra.Command{
		Use:   "front " + strings.Join(front.Kinds, "|"),
		Short: "Generate or check a load balancer configuration",
		Long: "Print a complete configuration for HAProxy, nginx or Envoy. The nodes and their weights come\n" +
			"from the running cluster. Ports and timeouts come from the nodes' configuration file.\n\n" +
			"The \"haproxy\" and \"envoy-xds\" configurations adapt automatically when a node's weight changes or\n" +
			"a node is drained. For \"nginx\" and \"envoy\", use --follow to rewrite the file whenever the\n" +
			"cluster changes. Add --run with a command that reloads the load balancer.\n\n" +
			"See deploy/manual/operate/balancers.md.",
		Example: "  hawser front haproxy --config hawser.yml\n" +
			"  hawser front nginx --config hawser.yml --node node-1=10.0.0.1 --node node-2=10.0.0.2\n" +
			"  hawser front nginx --config hawser.yml --check /etc/nginx/conf.d/hawser.conf",
		Args:      cobra.ExactArgs(1),
		ValidArgs: front.Kinds,
	}
	f := cmd.Flags()
	b.sources.AddFileFlag(cmd)
	f.StringArrayVar(&b.nodeFlags, "node", nil,
		"node to include, in the form `ID=ADDRESS`; if set, the command does not query the cluster (repeatable)")
	f.StringVar(&b.check, "check", "", "report problems in this existing configuration `file`")
	f.StringVar(&b.out, "out", "",
		"write the configuration to this `file` instead of standard output; "+
			"if the file exists, it is overwritten and any manual edits are lost")
	f.BoolVar(&b.follow, "follow", false, "keep running and rewrite the --out file whenever the placement ring changes")
	f.StringVar(&b.run, "run", "",
		"shell `command` to run each time the --out file is written, such as \"nginx -s reload\"")
	b.remote = remote.New(p, cmd)
	_ = f.MarkHidden("output") // the load balancer determines the output format
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		b.kind, b.w, b.stderr = args[0], cmd.OutOrStdout(), cmd.ErrOrStderr()
		if !slices.Contains(front.Kinds, b.kind) {
			return command.Usagef("unknown load balancer %q: must be one of %s",
				b.kind, strings.Join(front.Kinds, ", "))
		}
		needsFile := b.follow || b.run != ""
		if needsFile && b.out == "" {
			return command.Usage(errors.New("--follow and --run require --out"))
		}
		if b.follow && len(b.nodeFlags) > 0 {
			return command.Usage(errors.New("--follow cannot be combined with --node, " +
				"because --follow reads the list of nodes from a running cluster"))
		}
		if b.configured, err = b.sources.Load(); err != nil {
			return err
		}
		if b.configured.ServesTLS() {
			if b.check == "" {
				const refusal = "cannot generate a configuration that connects to the nodes without TLS, because "
				return command.Usage(errors.New(refusal + frontTLSAdvice))
			}
			fmt.Fprintln(b.stderr, "hawser: --check does not verify that the load balancer reaches the nodes "+
				"with TLS, but "+frontTLSAdvice)
		}
		ctx, stop := p.Interruptible(cmd.Context())
		defer stop()
		switch {
		case b.check != "":
			return b.checkFile()
		case len(b.nodeFlags) > 0:
			return b.writeGiven(ctx)
		case b.follow:
			return b.followRing(ctx)
		}
		_, err = b.writeRing(ctx, 0, 0)
		return err
	}
	return cmd
}

func (b *balancerFile) checkFile() error {
	text, err := textfile.Read(b.check)
	if err != nil {
		return command.Usage(err)
	}
	edge := b.configured.Edge
	found, err := front.Check(b.kind, text, front.Times{
		Ping: edge.PingInterval,
		Pong: edge.PongTimeout,
		Cut:  edge.BalancerTimeout,
	})
	if err != nil {
		return command.Usage(err)
	}
	if len(found) == 0 {
		fmt.Fprintf(b.w, "%s: ok\n", b.check)
		return nil
	}
	for _, f := range found {
		fmt.Fprintf(command.Lines(b.w), "%s: %s\n", b.check, f)
	}
	return command.ExitCode(command.ExitFailed)
}

// plan returns a load balancer plan that contains the settings from the node configuration.
// The caller adds the list of nodes.
func (b *balancerFile) plan() (p front.Plan, err error) {
	edge := b.configured.Edge
	if b.kind != "nginx" && edge.BalancerListen == "" { // nginx does not query the nodes
		if b.sources.Path() == "" {
			return p, command.Usage(errors.New("edge.balancer_listen is not set, " +
				"and no configuration file was specified; pass the nodes' configuration file with --config"))
		}
		return p, command.Usage(errors.New("edge.balancer_listen is not set, " +
			"but the load balancer requires it for health checks; set it to an address such as :8091"))
	}
	p = front.Plan{Timeout: edge.BalancerTimeout, Proxy: len(edge.ProxyProtocolFrom) > 0}
	if p.Timeout == 0 {
		p.Timeout = max(frontTimeout, 2*(edge.PingInterval+edge.PongTimeout)).Round(time.Second)
		fmt.Fprintf(b.stderr, "hawser: set edge.balancer_timeout to %v on the nodes to match this file\n", p.Timeout)
	}
	if p.Clients, err = portOf("edge.listen", edge.Listen); err != nil {
		return p, err
	}
	if b.kind != "nginx" {
		p.State, err = portOf("edge.balancer_listen", edge.BalancerListen)
	}
	return p, err
}

func portOf(key, address string) (int, error) {
	_, text, err := net.SplitHostPort(address)
	port, bad := strconv.Atoi(text)
	if err != nil || bad != nil || port == 0 {
		return 0, command.Usagef("%s %s: must specify a fixed port that the load balancer can connect to", key, address)
	}
	return port, nil
}

func (b *balancerFile) writeGiven(ctx context.Context) error {
	state := &clusterv1.State{Config: &clusterv1.RingConfig{PointsPerWeight_100: ring.DefaultPointsPerWeight100}}
	hosts := map[string]string{}
	for _, given := range b.nodeFlags {
		id, host, ok := strings.Cut(given, "=")
		if !ok || hosts[id] != "" {
			return command.Usagef("--node %s: must have the form ID=ADDRESS, with a unique ID", given)
		}
		hosts[id] = host
		state.Nodes = append(state.Nodes, &clusterv1.Node{
			Id:             id,
			Weight:         100,
			HealthPermille: 1000,
			State:          clusterv1.NodeState_NODE_STATE_ACTIVE,
		})
	}
	return b.write(ctx, state, hosts)
}

// writeRing waits for a placement ring with a modify index greater than "from". It then
// writes the load balancer configuration for that ring and returns the latest modify index.
// The "wait" argument limits how long it waits.
func (b *balancerFile) writeRing(ctx context.Context, from uint64, wait time.Duration) (uint64, error) {
	var update *clusterv1.RingUpdate
	err := b.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) (err error) {
		update, err = c.RingUpdate(ctx, from, wait)
		if err == nil && from == 0 {
			update = catchUpWithLeader(ctx, c, update)
		}
		return err
	})
	state, hosts := cmp.Or(update.GetState(), b.recheck), map[string]string{}
	if err != nil || state == nil {
		return from, err
	}
	b.recheck = nil
	if ring.NewView(state).HasPools() {
		b.recheck = update.GetState()
	}
	for _, n := range state.GetNodes() {
		host, _, err := net.SplitHostPort(n.GetPeerAddr())
		if err != nil {
			return from, fmt.Errorf("node %s has no address in the placement ring; specify the nodes with --node",
				n.GetId())
		}
		hosts[n.GetId()] = host
	}
	return state.GetModifyIndex(), b.write(ctx, state, hosts)
}

// catchUpWithLeader waits until the node that sent the ring update has caught up with the
// leader, and then returns the refreshed ring. Without the wait, the ring might lack a
// member that has just become ready. If the wait takes too long, for example because there
// is no quorum, the original update is returned.
func catchUpWithLeader(ctx context.Context, c *adminclient.Client, update *clusterv1.RingUpdate) *clusterv1.RingUpdate {
	const patience = time.Second
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	newest, err := c.Ring(ctx, update.GetModifyIndex(), 0)
	if err != nil || newest.ModifyIndex <= update.GetModifyIndex() {
		return update
	}
	if next, err := c.RingUpdate(ctx, newest.ModifyIndex-1, patience); err == nil && next.GetState() != nil {
		return next
	}
	return update
}

// write generates a load balancer configuration that lists every node in the given cluster
// state, except for nodes that have left the cluster.
func (b *balancerFile) write(ctx context.Context, state *clusterv1.State, hosts map[string]string) error {
	plan, err := b.plan()
	if err != nil {
		return err
	}
	view := ring.NewView(state)
	if view.HasPools() {
		if plan.TenantPools, err = b.readTenantPools(ctx); err != nil {
			return err
		}
	}
	points := view.Ring
	for _, n := range state.GetNodes() {
		if n.GetState() != clusterv1.NodeState_NODE_STATE_LEFT {
			plan.Nodes = append(plan.Nodes, front.Node{
				ID:      n.GetId(),
				Pool:    n.GetPool(),
				Host:    hosts[n.GetId()],
				Percent: points.Percent(n.GetId()),
				Points:  points.Points(n.GetId()),
			})
		}
	}
	b.last = plan
	b.monitor.Mark(plan)
	return b.render(ctx, plan)
}

// checkNodes runs health checks on the nodes that the load balancer configuration lists. It
// rewrites the configuration file if the health of any node has changed.
func (b *balancerFile) checkNodes(ctx context.Context) error {
	if len(b.last.Nodes) == 0 {
		return nil
	}
	b.monitor.Check(ctx, b.last)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return b.render(ctx, b.last)
}

// render writes the configuration for plan to --out or standard output.
func (b *balancerFile) render(ctx context.Context, plan front.Plan) error {
	var text bytes.Buffer
	if err := front.Write(&text, b.kind, plan); err != nil {
		return command.Usage(err)
	}
	if b.out == "" {
		_, err := b.w.Write(text.Bytes())
		return err
	}
	return b.replace(ctx, text.Bytes())
}

// replace writes the --out file atomically, so that the load balancer never reads a partial
// file. It runs the --run command if the contents have changed.
func (b *balancerFile) replace(ctx context.Context, text []byte) error {
	if old, err := os.ReadFile(b.out); err != nil || !bytes.Equal(old, text) {
		if _, err := os.Stat(filepath.Dir(b.out)); err != nil {
			return err // fail here, because Replace would otherwise create the directory even if its name is mistyped
		}
		if err := errors.Join(textfile.Replace(b.out, text), os.Chmod(b.out, 0o644)); err != nil {
			return err
		}
		fmt.Fprintln(b.w, b.out)
		b.runPending = b.run != ""
	}
	if !b.runPending {
		return nil
	}
	command := exec.CommandContext(ctx, "/bin/sh", "-c", b.run)
	command.Stdout, command.Stderr = b.w, b.stderr
	if err := command.Run(); err != nil {
		return fmt.Errorf("--run %s: %w", b.run, err)
	}
	b.runPending = false
	return nil
}

// followRing rewrites the load balancer's configuration file whenever the placement ring
// changes. It retries if no node responds or the --run command fails. In the meantime, the
// load balancer keeps its last configuration.
func (b *balancerFile) followRing(ctx context.Context) error {
	var from uint64
	failed, wait := "", frontWait
	checks := b.kind == "nginx" // nginx has no active health checks
	if checks {
		wait = front.CheckInterval
	}
	for {
		next, err := b.writeRing(ctx, from, wait)
		hasRunFailed := err != nil && b.runPending
		if checks && !hasRunFailed { // run the health checks even if the admin API is unavailable
			err = errors.Join(err, b.checkNodes(ctx))
		}
		if ctx.Err() != nil {
			return nil
		}
		if command.IsUsage(err) {
			return err
		}
		if err == nil {
			from, failed = next, ""
			continue
		}
		if failed != err.Error() {
			failed = err.Error()
			fmt.Fprintln(command.Lines(b.stderr), "hawser:", failed+"; retrying")
		}
		if !ticks.Sleep(ctx, frontPause) {
			return nil
		}
	}
}
