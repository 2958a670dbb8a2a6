package cli

import (
	"bytes"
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
	"hawser/proto/textfile"
)

const (
	// frontTimeout is for nodes without edge.balancer_timeout.
	frontTimeout = 75 * time.Second
	// frontWait is how long one question for a change of the ring may wait.
	frontWait = 10 * time.Second
	// frontPause is between two tries while no node answers.
	frontPause = 2 * time.Second
)

// balancerFile is one hawser front.
type balancerFile struct {
	remote  *remote.Access
	sources *command.Sources
	w, note io.Writer

	kind       string
	given      []string // --node
	check      string
	out, run   string
	follow     bool
	configured config.Config
	due        bool // the command has yet to succeed for what --out holds

	// For nginx with --follow.
	monitor front.Monitor
	last    front.Plan // as last written
}

func newFront(p command.Process) *cobra.Command {
	b := &balancerFile{sources: &command.Sources{Base: config.Default(), Environ: p.Environ, Foreign: true}}
	cmd := &cobra.Command{
		Use:   "front " + strings.Join(front.Kinds, "|"),
		Short: "Write the configuration of a load balancer, or check one",
		Long: "front prints a complete configuration for HAProxy, nginx or Envoy, with the nodes of the cluster, their\n" +
			"weights, and the ports and times of the nodes' configuration file. --check FILE says what is wrong with\n" +
			"a file of yours instead.\n\n" +
			"HAProxy follows weights and drains by itself, and so does Envoy with the file of envoy-xds. For the\n" +
			"others, --follow writes the file again with each change, and runs a command then. For nginx it also\n" +
			"checks each node's client port, and marks nodes that are full or unreachable as backup.",
		Example: "  hawser front haproxy --config hawser.yml\n" +
			"  hawser front nginx --config hawser.yml --node node-1=10.0.0.1 --node node-2=10.0.0.2\n" +
			"  hawser front nginx --config hawser.yml --check /etc/nginx/conf.d/hawser.conf",
		Args:      cobra.ExactArgs(1),
		ValidArgs: front.Kinds,
	}
	f := cmd.Flags()
	b.sources.AddFileFlag(cmd)
	f.StringArrayVar(&b.given, "node", nil, "a node as `ID=ADDRESS`, once for each, where no cluster runs yet")
	f.StringVar(&b.check, "check", "", "say what is wrong with this `file`, and write nothing")
	f.StringVar(&b.out, "out", "", "write this `file` instead of printing")
	f.BoolVar(&b.follow, "follow", false, "go on, and write --out again with each change of the ring")
	f.StringVar(&b.run, "run", "", "a `command` for the shell after each write of --out, such as \"nginx -s reload\"")
	b.remote = remote.New(p, cmd)
	_ = f.MarkHidden("output") // the output is a file of another program
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		b.kind, b.w, b.note = args[0], cmd.OutOrStdout(), cmd.ErrOrStderr()
		if !slices.Contains(front.Kinds, b.kind) {
			return command.Usagef("no balancer %q: want one of %s", b.kind, strings.Join(front.Kinds, ", "))
		}
		if (b.follow || b.run != "") && b.out == "" {
			return command.Usage(errors.New("--follow and --run: want --out with the file to write"))
		}
		if b.follow && len(b.given) > 0 {
			return command.Usage(errors.New("--follow and --node: want one of them, as only a cluster has changes"))
		}
		if b.configured, err = b.sources.Load(); err != nil {
			return err
		}
		ctx, stop := p.Interruptible(cmd.Context())
		defer stop()
		switch {
		case b.check != "":
			return b.checkFile()
		case len(b.given) > 0:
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
	found, err := front.Check(b.kind, text, front.Times{Ping: edge.PingInterval, Pong: edge.PongTimeout, Cut: edge.BalancerTimeout})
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

// plan is what the configuration says; the nodes are missing.
func (b *balancerFile) plan() (p front.Plan, err error) {
	edge := b.configured.Edge
	p = front.Plan{Timeout: edge.BalancerTimeout, Proxy: len(edge.ProxyProtocolFrom) > 0}
	if p.Timeout == 0 {
		p.Timeout = max(frontTimeout, 2*(edge.PingInterval+edge.PongTimeout)).Round(time.Second)
		fmt.Fprintf(b.note, "hawser: set edge.balancer_timeout to %v on the nodes, as in this file\n", p.Timeout)
	}
	if p.Clients, err = portOf("edge.listen", edge.Listen); err != nil {
		return p, err
	}
	if b.kind == "nginx" { // it asks nothing
		return p, nil
	}
	if edge.BalancerListen == "" {
		return p, command.Usage(errors.New("edge.balancer_listen is not set: a balancer asks the nodes there how they are; set it to :8091, say"))
	}
	p.State, err = portOf("edge.balancer_listen", edge.BalancerListen)
	return p, err
}

func portOf(key, address string) (int, error) {
	_, text, err := net.SplitHostPort(address)
	port, bad := strconv.Atoi(text)
	if err != nil || bad != nil || port == 0 {
		return 0, command.Usagef("%s %s: want a port that balancers can know", key, address)
	}
	return port, nil
}

func (b *balancerFile) writeGiven(ctx context.Context) error {
	state := &clusterv1.State{Config: &clusterv1.RingConfig{PointsPerWeight_100: ring.DefaultPointsPerWeight100}}
	hosts := map[string]string{}
	for _, given := range b.given {
		id, host, ok := strings.Cut(given, "=")
		if !ok || hosts[id] != "" {
			return command.Usagef("--node %s: want ID=ADDRESS, and each id once", given)
		}
		hosts[id] = host
		state.Nodes = append(state.Nodes, &clusterv1.Node{Id: id, Weight: 100, HealthPermille: 1000, State: clusterv1.NodeState_NODE_STATE_ACTIVE})
	}
	return b.write(ctx, state, hosts)
}

// writeRing writes the file for the cluster as it is, once it is newer than from, and
// returns what it is then.
func (b *balancerFile) writeRing(ctx context.Context, from uint64, wait time.Duration) (uint64, error) {
	var update *clusterv1.RingUpdate
	err := b.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) (err error) {
		update, err = c.RingUpdate(ctx, from, wait)
		if err == nil && from == 0 {
			update = catchUpWithLeader(ctx, c, update)
		}
		return err
	})
	if err != nil || update.GetState() == nil {
		return from, err
	}
	state, hosts := update.GetState(), map[string]string{}
	for _, n := range state.GetNodes() {
		host, _, err := net.SplitHostPort(n.GetPeerAddr())
		if err != nil {
			return from, fmt.Errorf("node %s has no address in the ring: name the nodes with --node", n.GetId())
		}
		hosts[n.GetId()] = host
	}
	return state.GetModifyIndex(), b.write(ctx, state, hosts)
}

// catchUpWithLeader returns the ring once the node that sent update has every change that the
// leader has, because the node's own copy may lack a node that has just become ready. It
// returns the newest copy that it has if that takes too long, as it does without a quorum.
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

// write writes the file for the nodes of a state, except those that are gone.
func (b *balancerFile) write(ctx context.Context, state *clusterv1.State, hosts map[string]string) error {
	plan, err := b.plan()
	if err != nil {
		return err
	}
	points := ring.NewView(state).Ring
	for _, n := range state.GetNodes() {
		if n.GetState() != clusterv1.NodeState_NODE_STATE_LEFT {
			plan.Nodes = append(plan.Nodes, front.Node{ID: n.GetId(), Host: hosts[n.GetId()], Percent: points.Percent(n.GetId()), Points: points.Points(n.GetId())})
		}
	}
	b.last = plan
	b.monitor.Mark(plan)
	return b.render(ctx, plan)
}

// checkNodes checks the nodes of the last plan, and writes the file again if a result has changed.
func (b *balancerFile) checkNodes(ctx context.Context) error {
	if len(b.last.Nodes) == 0 {
		return nil
	}
	if b.monitor.Check(ctx, b.last); ctx.Err() != nil {
		return ctx.Err()
	}
	return b.render(ctx, b.last)
}

// render prints the file for a plan, or replaces --out with it.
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

// replace writes --out as a whole, so that a balancer never reads half of it, and runs
// the command when something has changed.
func (b *balancerFile) replace(ctx context.Context, text []byte) error {
	if old, err := os.ReadFile(b.out); err != nil || !bytes.Equal(old, text) {
		if _, err := os.Stat(filepath.Dir(b.out)); err != nil {
			return err // Replace would make the directory of a path that was mistyped
		}
		if err := errors.Join(textfile.Replace(b.out, text), os.Chmod(b.out, 0o644)); err != nil {
			return err
		}
		fmt.Fprintln(b.w, b.out)
		b.due = b.run != ""
	}
	if !b.due {
		return nil
	}
	command := exec.CommandContext(ctx, "/bin/sh", "-c", b.run)
	command.Stdout, command.Stderr = b.w, b.note
	if err := command.Run(); err != nil {
		return fmt.Errorf("--run %s: %w", b.run, err)
	}
	b.due = false
	return nil
}

// followRing goes on when no node answers, or the command fails: the balancer has its
// last file until then.
func (b *balancerFile) followRing(ctx context.Context) error {
	var from uint64
	failed, wait := "", frontWait
	checks := b.kind == "nginx" // it has no health checks of its own
	if checks {
		wait = front.CheckInterval
	}
	for {
		next, err := b.writeRing(ctx, from, wait)
		if checks && (err == nil || !b.due) { // also while the admin endpoints are unavailable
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
			fmt.Fprintln(command.Lines(b.note), "hawser:", failed+"; trying again")
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(frontPause):
		}
	}
}
