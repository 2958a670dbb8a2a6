package config

import (
	"cmp"
	"net"

	"hawser/cluster/optional/regions/pairing"
	"hawser/cluster/regions"
)

// Region holds the keys of the region section.
type Region struct {
	// Name is the name of this cluster among linked regions. It may contain up to 32 lowercase
	// letters, digits and hyphens. Only a cluster with a name can be linked.
	Name string `yaml:"name"`
	// Secret is the secret from which the nodes derive the keys of the region's links. It is
	// required with name, must be at least 32 bytes long, and must differ between regions. If you
	// change it, you must create the links again.
	Secret Secret `yaml:"secret"`
	// Listen is the address on which the node accepts links from other regions, such as :7422. A
	// region that only runs "hawser region link" does not need it.
	Listen string `yaml:"listen"`
	// Advertise is the address at which other regions reach this node's listen port, as host:port.
	// Each node needs its own address. The default is listen, with the host of cluster.advertise
	// if listen has none.
	Advertise string `yaml:"advertise"`
}

// RegionAddress returns the address at which other regions reach this node, or "" if there is none.
func (c Config) RegionAddress() string {
	host, port, err := net.SplitHostPort(c.Region.Listen)
	if err != nil || c.Region.Advertise != "" {
		return c.Region.Advertise
	}
	if isAnyHost(host) {
		if host, _, _ = net.SplitHostPort(cmp.Or(c.Cluster.Advertise, c.Cluster.Listen)); isAnyHost(host) || isLoopback(host) {
			return ""
		}
	}
	return net.JoinHostPort(host, port)
}

func (k *checker) checkRegion(c Config) {
	r := c.Region
	if r.Name == "" {
		if r != (Region{}) {
			k.fail("region.name", r.Name, "must be set if other keys of the region section are set")
		}
		return
	}
	if regions.CheckName(r.Name) != nil {
		k.fail("region.name", r.Name, "must be 1 to 32 lowercase letters, digits or hyphens, and must not start with a hyphen")
	}
	if k.checkSecret("region.secret", r.Secret); r.Secret == "" {
		k.fail("region.secret", r.Secret, "must be set to the same secret on every node of the region, because the keys of its links are derived from it; generate a secret with hawser token keygen")
	}
	switch {
	case r.Listen == "" && r.Advertise != "":
		k.fail("region.advertise", r.Advertise, "requires region.listen")
	case r.Listen != "" && !pairing.IsAddress(c.RegionAddress()):
		k.fail("region.advertise", r.Advertise, "must be the host:port at which other regions reach this node; it is required if region.listen does not name a host and a port")
	}
}
