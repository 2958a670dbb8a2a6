package fabric

// ReleaseApplications closes the backends' connections to this node's NATS port, so that
// they fail over to another server. It returns the number of connections closed. It does
// nothing if NATS is external.
func (f *Fabric) ReleaseApplications() (int, error) {
	if front := f.role.front.Load(); front != nil {
		return front.Release(), nil
	}
	return serverOf(f).ReleaseClients()
}
