package testbed

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"

	"hawser/edge/node/config"
	"hawser/edge/node/setup"
	"hawser/proto/support/freeport"
)

// credentials give access to the admin port of a node that SetUp has configured.
type credentials struct {
	web   *http.Client
	token string
}

// SetUp adds a node in the way an operator does. It runs "hawser cluster init" for the first node and
// "hawser cluster join" for each later node, and passes Config.Settings and the given settings with --set.
// It does not start the node. The first node must be running when another node is set up.
func (c *Cluster) SetUp(ctx context.Context, settings func(*Node) Settings) (*Node, error) {
	n := &Node{ID: c.nodeID(len(c.Nodes()) + 1), Host: Loopback(), Launch: c.config.Launch}
	n.Dir, n.Log = filepath.Join(c.Dir, n.ID), c.newLog(n.ID)
	own, err := pickListeners(n)
	if err != nil {
		return nil, err
	}
	maps.Copy(own, settings(n))
	maps.Copy(own, c.config.Settings)
	args := []string{"cluster", "init", "--uses=0"}
	if c.invitation != nil {
		args = []string{"cluster", "join", c.invitation.AdminURL, c.invitation.JoinToken}
	}
	args = append(args, "--dir="+n.Dir, "--name="+n.ID, "--address="+n.Host, "--output=json")
	for _, key := range slices.Sorted(maps.Keys(own)) {
		args = append(args, fmt.Sprintf("--set=%s=%v", key, own[key]))
	}
	output := NewTail(nil)
	if err := n.Run(ctx, output, args...); err != nil {
		return nil, err
	}
	result := new(setup.Result)
	if err := json.Unmarshal([]byte(output.String()), result); err != nil {
		return nil, fmt.Errorf("set up %s: %w", n.ID, err)
	}
	local, err := setup.FindLocal(result.ConfigFile)
	if err != nil {
		return nil, fmt.Errorf("set up %s: %w", n.ID, err)
	}
	n.Args = serveArgs(result.ConfigFile, "")
	n.credentials = &credentials{
		web:   &http.Client{Transport: &http.Transport{TLSClientConfig: local.Pin.ClientConfig(), DisableKeepAlives: true}},
		token: local.Token,
	}
	if c.invitation == nil {
		c.invitation = result
	}
	c.Add(n)
	return n, nil
}

// pickListeners chooses free ports on the node's own address, and returns them as settings.
func pickListeners(n *Node) (Settings, error) {
	var free freeport.Reservation
	defer free.Release()
	var balancer, peer, nats, route string
	err := pickAddresses(&free, n.Host, &n.Edge, &n.Admin, &n.API, &balancer, &peer, &nats, &route)
	return Settings{
		"edge.listen":          n.Edge,
		"edge.balancer_listen": balancer,
		"admin.listen":         n.Admin,
		"applications.listen":  n.API,
		"cluster.listen":       peer,
		"nats.listen":          nats,
		"nats.cluster_listen":  route,
	}, err
}

// Run runs a hawser command as it would run on the machine of a node that SetUp has configured, and waits
// for it to exit. The command's standard output goes to out.
func (n *Node) Run(ctx context.Context, out *Tail, args ...string) error {
	command, err := n.Launch(args...)
	if err != nil {
		return err
	}
	command.Stdout = out
	command.Env = append(Environ(), config.FileEnv+"="+filepath.Join(n.Dir, "hawser.yml"))
	problems := NewTail(nil)
	p, err := Start(command, problems)
	if err != nil {
		return err
	}
	defer p.Kill()
	select {
	case <-p.Exited():
		err = p.Wait()
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil { // later arguments may contain a token
		return fmt.Errorf("hawser %s on %s: %w\n%s", strings.Join(args[:min(2, len(args))], " "), n.ID, err, problems)
	}
	return nil
}
