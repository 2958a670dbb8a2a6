package fabric

import (
	"context"

	"hawser/cluster/fabric/embedded"
)

// Placement queries the leader of a stream for the location of the stream's replicas. It
// works only with embedded servers.
func (f *Fabric) Placement(ctx context.Context, stream string) (embedded.Placement, error) {
	return serverOf(f).Placement(ctx, f.control.Connection, stream)
}

// MoveReplica starts moving one replica of a stream between the embedded servers of two
// nodes. Use Placement to find out when the move is complete. The stream retains its
// messages and its epoch.
func (f *Fabric) MoveReplica(ctx context.Context, stream, from, to string) error {
	_, err := moveCall.call(ctx, f, replicaMove{stream, from, to}, "")
	return err
}

// CancelMove stops moving a stream's replica and restores the stream's previous set of
// replicas.
func (f *Fabric) CancelMove(ctx context.Context, stream string) error {
	_, err := cancelMoveCall.call(ctx, f, stream, "")
	return err
}

// RefreshStreams schedules an immediate check of all history streams. It does not block.
func (f *Fabric) RefreshStreams() { f.history.Wake() }

// ReplicasCurrent returns an error if a stream replica on this node is behind its leader or is broken.
func (f *Fabric) ReplicasCurrent() error { return serverOf(f).ReplicasCurrent() }
