package fabric

import natsgate "hawser/cluster/fabric/gate"

// Backends describes the connections of backends to the embedded server. The result is zero
// unless that server offers TLS.
func (f *Fabric) Backends() natsgate.Stats {
	if front := f.role.front.Load(); front != nil {
		return front.Stats()
	}
	return serverOf(f).GateStats()
}
