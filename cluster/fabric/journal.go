package fabric

import "hawser/cluster/fabric/journal"

// OpenJournal opens the journal of this node's connections. Nothing is written until
// Journal.Begin is called. Close the journal before closing the fabric.
//
// OpenJournal fails if cfg is invalid or the NATS connection cannot be created. It does not fail
// if the stream is unavailable. Journal.Stats reports that instead.
func (f *Fabric) OpenJournal(cfg journal.Config) (*journal.Journal, error) {
	return journal.Open(cfg, journal.Node{
		ID:              f.cfg.NodeID,
		Prefix:          f.cfg.Prefix,
		JetStreamDomain: f.cfg.JetStreamDomain,
		Access:          f.busAccess(),
		Outage:          f.outage,
		Publisher:       f.endpoint.Publisher,
		Log:             f.endpoint.Log,
		IsLeader:        f.cfg.leaderFunc(),
		Replicas:        f.replicaPolicy,
		IsUp:            f.role.IsUp,
		IsEmbedded:      !f.IsExternal(),
	})
}
