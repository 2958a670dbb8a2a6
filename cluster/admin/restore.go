package admin

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"

	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
)

// restoreSnapshot applies the settings from a backup to the nodes that are currently in the
// cluster. See ring.Restore.
func (s *Server) restoreSnapshot(c *call) (any, error) {
	v := s.voterIfLeader()
	if v == nil {
		return nil, errNotLeader
	}
	backup, err := readBackup(c.r.Body)
	if err != nil {
		return nil, err
	}
	now, _, err := v.Group.Read(c.r.Context(), placement.Linearizable) // the state may have changed during the upload
	if err != nil {
		return nil, err
	}
	backup.Tenants = tenants.KeepRevoked(now.State, backup.GetTenants())
	restored, absent, err := ring.Restore(now.State, backup)
	if err != nil {
		return nil, api.Errorf(api.ReasonConflict, "the backup was not restored: %v", err)
	}
	var snapshot bytes.Buffer
	if err := ring.WriteSnapshot(&snapshot, restored); err != nil {
		return nil, err
	}
	if err := v.Snapshots.Restore(c.r.Context(), &snapshot); err != nil {
		return nil, err
	}
	if restored.GetTenantsHash() != now.State.GetTenantsHash() {
		c.distributeTenants()
	}
	done := raftDone(false, false)
	if len(absent) > 0 {
		done.Message = "skipped the weights and pinned sessions of these nodes because they are not cluster members: " +
			strings.Join(absent, ", ")
	}
	return done, nil
}

// readBackup parses and validates a backup. This is a separate step so that callers get
// different errors for a corrupt backup and for a backup that conflicts with the cluster.
func readBackup(body io.Reader) (*clusterv1.State, error) {
	state, err := ring.ReadSnapshot(body)
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return nil, err
	case err != nil:
		return nil, api.Errorf(api.ReasonInvalid, "cannot read the backup: %v", err)
	case state.GetClusterId() == "":
		return nil, api.Errorf(api.ReasonInvalid,
			"the backup is empty because it was saved before its cluster was bootstrapped")
	}
	return state, nil
}
