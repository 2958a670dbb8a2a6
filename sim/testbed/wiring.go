package testbed

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"hawser/proto/support/freeport"
	"hawser/sim/testbed/proxy"
)

// NewNodes configures and adds nodes with the given IDs, but does not start them. The cluster's first nodes,
// as many as founders, form the cluster together. All other nodes join through them.
func (c *Cluster) NewNodes(founders int, ids ...string) (added []*Node, err error) {
	var free freeport.Reservation
	defer free.Release()
	for _, id := range ids {
		n := &Node{
			ID:       id,
			Launch:   c.config.Launch,
			Settings: Settings{"node.log_format": "json", "auth.resume_secret": c.secret},
		}
		maps.Copy(n.Settings, c.config.Settings)
		c.Add(n) // first, so that Close releases the node's disk after an error
		if err := c.place(n, id, &free); err != nil {
			return nil, err
		}
		if err := c.connectToNATS(n, &free); err != nil {
			return nil, err
		}
		added = append(added, n)
	}
	all := c.Nodes()
	seeds := all[:min(founders, len(all))]
	var admins []string
	for _, n := range seeds {
		admins = append(admins, "http://"+n.Admin)
	}
	for _, n := range added {
		needsRoutes := !c.config.CoreNodes || founders > 1 && slices.Contains(seeds, n)
		if c.routes != nil && needsRoutes {
			n.Settings["nats.routes"] = slices.Clip(c.routes)
		}
		switch {
		case !slices.Contains(seeds, n):
			n.Settings["cluster.join"], n.Settings["cluster.bootstrap_expect"] = admins, 0
		case founders > 1:
			n.Settings["cluster.join"], n.Settings["cluster.bootstrap_expect"] = admins, founders
		}
	}
	return added, nil
}

// Twin configures a second node with the ID and the settings of n, but with its own listeners and data
// directory. The twin is not a member of the cluster, so the caller must kill it.
func (c *Cluster) Twin(n *Node) (*Node, error) {
	var free freeport.Reservation
	defer free.Release()
	twin := &Node{ID: n.ID, Launch: n.Launch, NATS: n.NATS, Settings: maps.Clone(n.Settings)}
	return twin, c.place(twin, n.ID+"-twin", &free)
}

// place gives a node its log, its files with the given name, and its listeners for clients, backends and peers.
func (c *Cluster) place(n *Node, name string, free *freeport.Reservation) (err error) {
	n.Host, n.Log, n.file = Loopback(), c.newLog(n.ID), filepath.Join(c.Dir, name+".yml")
	n.Args = serveArgs(n.file, "")
	data := filepath.Join(c.Dir, name)
	if c.config.SmallDisks {
		if n.Disk, err = NewDisk(data); err != nil {
			return err
		}
		data = filepath.Join(n.Disk.Path, "data")
	}
	var peer string
	if err := pickAddresses(free, n.Host, &n.Edge, &n.Admin, &n.API, &peer); err != nil {
		return err
	}
	maps.Copy(n.Settings, Settings{
		"node.id":        n.ID,
		"node.data_dir":  data,
		"edge.listen":    n.Edge,
		"admin.listen":   n.Admin,
		"cluster.listen": peer,
	})
	if n.Settings["applications.keys"] != nil {
		n.Settings["applications.listen"] = n.API
	}
	if network := c.config.Network; network != nil {
		n.Settings["cluster.advertise"], err = network.Listen(n.ID, peer, proxy.ReadHello)
	}
	return err
}

// connectToNATS configures how a node reaches the external NATS servers. Without such servers, it embeds one.
func (c *Cluster) connectToNATS(n *Node, free *freeport.Reservation) (err error) {
	if len(c.NATS) == 0 {
		return c.embedNATS(n, free)
	}
	var urls []string
	for _, s := range c.NATS {
		address := s.spec.Listen
		if network := c.config.Network; network != nil {
			if address, err = network.Listen(s.Name(), address, proxy.From(n.ID)); err != nil {
				return err
			}
		}
		urls = append(urls, "nats://"+address)
	}
	n.NATS, n.Settings["nats.url"] = c.NATS[0].URL(), strings.Join(urls, ",")
	return nil
}

// embedNATS configures a node's own NATS server and how the other servers reach it.
func (c *Cluster) embedNATS(n *Node, free *freeport.Reservation) (err error) {
	var listen, route string
	if err := pickAddresses(free, n.Host, &listen, &route); err != nil {
		return err
	}
	n.NATS, n.Settings["nats.listen"] = "nats://"+listen, listen
	if c.standalone {
		return nil
	}
	if network := c.config.Network; network != nil && !c.config.DirectRoutes {
		n.Args = serveArgs(n.file, route)
		route, err = network.ListenForRoutes(n.ID, route)
	}
	if n.Settings["nats.cluster_name"] == nil {
		n.Settings["nats.cluster_name"] = "hawser-" + c.config.Name
	}
	n.Settings["nats.cluster_listen"] = route
	c.routes = append(c.routes, "nats://"+route)
	return err
}
