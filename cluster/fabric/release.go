package fabric

// ReleaseApplications closes the backends' connections to the embedded NATS server, so that
// they fail over to another server. It returns the number of connections closed. It does
// nothing if NATS is external.
func (f *Fabric) ReleaseApplications() (int, error) { return f.server.ReleaseClients() }
