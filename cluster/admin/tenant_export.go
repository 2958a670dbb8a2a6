package admin

import (
	"io"
	"strconv"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
)

// importBatchBytes is the size at which an import is split into several Raft commands.
const importBatchBytes = 1 << 20

func (s *Server) exportTenants(c *call) (any, error) {
	if err := c.refreshView(placement.Linearizable); err != nil {
		return nil, err
	}
	records := c.view.State.GetTenants()
	if name := c.param("tenant"); name != "" {
		r := ring.FindTenant(records, name)
		if !ring.IsRegistered(r) {
			return nil, tenantNotRegistered(name, r)
		}
		records = []*clusterv1.TenantRecord{r}
	}
	data, err := tenants.Export(records)
	if err != nil {
		return nil, err
	}
	c.w.Header().Set("Content-Type", mediaSnapshot)
	c.w.Header().Set("Content-Length", strconv.Itoa(len(data)))
	c.wrote = true
	_, _ = c.w.Write(data) // the caller detects a short response by its length
	return nil, nil
}

func (s *Server) importTenants(c *call) (any, error) {
	data, err := io.ReadAll(c.r.Body)
	if err != nil {
		return nil, err
	}
	records, err := tenants.ParseExport(data)
	if err != nil {
		return nil, api.Errorf(api.ReasonInvalid, "%v", err)
	}
	c.detail = map[string]int{"tenants": len(records)}
	result := &api.TenantOutcome{Outcome: "unchanged", DryRun: c.dryRun(), Pending: []string{}}
	if len(records) == 0 {
		return result, nil
	}
	err = c.withTenantLock(func() error {
		records = tenants.KeepRevoked(c.view.State, records)
		// Check the whole import first, so that a conflict does not leave it partly applied.
		outcome, err := c.dryRunCommand(c.importCommand(records))
		if err != nil {
			return err
		}
		outcome.DryRun, result.Outcome = c.dryRun(), outcome.Outcome
		if c.dryRun() {
			return nil
		}
		return c.commitImport(records)
	})
	if err != nil {
		return nil, err
	}
	result.Pending = c.distributeTenants()
	c.announceToRegions()
	return result, nil
}

func (c *call) commitImport(records []*clusterv1.TenantRecord) error {
	for len(records) > 0 {
		n := 0
		for size := 0; n < len(records) && size < importBatchBytes; n++ {
			size += proto.Size(records[n])
		}
		cmd := c.importCommand(records[:n])
		result, err := c.propose(c.r.Context(), cmd)
		if err != nil {
			return err
		}
		if _, err := c.toOutcome(cmd, result); err != nil {
			return err
		}
		records = records[n:]
	}
	return nil
}

func (c *call) importCommand(records []*clusterv1.TenantRecord) *clusterv1.Command {
	return &clusterv1.Command{CommandSet: ring.TenantSet, Actor: c.actor.Name, ClusterId: c.r.Header.Get(headerCluster),
		Body: &clusterv1.Command_ImportTenants{ImportTenants: &clusterv1.ImportTenants{Tenants: records}}}
}
