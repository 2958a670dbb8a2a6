package backup

import (
	"bytes"
	"context"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
)

// mergeSettings returns the current cluster state and the state that results from the backup. It
// also returns the nodes that exist only in the backup.
func (s *Service) mergeSettings(
	ctx context.Context,
	backup *clusterv1.State,
) (now, merged *clusterv1.State, absent []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepPatience)
	defer cancel()
	view, _, err := s.Group.Read(ctx, placement.Linearizable)
	if err != nil {
		return nil, nil, nil, err
	}
	now, backup = view.State, proto.CloneOf(backup)
	backup.JoinTokens = now.GetJoinTokens() // a token that was used up or revoked must not become valid again
	backup.Tenants = tenants.KeepRevoked(now, backup.GetTenants())
	if merged, absent, err = ring.Restore(now, backup); err != nil {
		return nil, nil, nil, api.Errorf(api.ReasonConflict, "cannot restore the cluster settings: %v", err)
	}
	return now, merged, absent, nil
}

func (s *Service) restoreSettings(ctx context.Context, backup *clusterv1.State) error {
	now, merged, _, err := s.mergeSettings(ctx, backup)
	if err != nil || proto.Equal(now, merged) {
		return err
	}
	var snapshot bytes.Buffer
	if err := ring.WriteSnapshot(&snapshot, merged); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stepPatience)
	defer cancel()
	return s.Group.Restore(ctx, &snapshot)
}

// countTenants returns the number of registered tenants.
func countTenants(s *clusterv1.State) (n int) {
	for _, t := range s.GetTenants() {
		if !t.GetRemoved() {
			n++
		}
	}
	return n
}

// countChangedTenants returns the number of tenants whose settings or removal a restore undoes.
func countChangedTenants(now, merged *clusterv1.State) (n int) {
	documents := make(map[string][]byte)
	for _, t := range merged.GetTenants() {
		documents[t.GetName()] = t.GetDocument()
	}
	for _, t := range now.GetTenants() {
		if !bytes.Equal(t.GetDocument(), documents[t.GetName()]) {
			n++
		}
	}
	return n
}

// changesPlacement reports whether a restore changes weights, pinned sessions or ring settings.
func changesPlacement(now, merged *clusterv1.State) bool {
	placementOf := func(s *clusterv1.State) *clusterv1.State {
		return &clusterv1.State{
			Nodes:  s.GetNodes(),
			Pins:   s.GetPins(),
			Config: s.GetConfig(),
			Health: s.GetHealth(),
			Frozen: s.GetFrozen(),
		}
	}
	return !proto.Equal(placementOf(now), placementOf(merged))
}
