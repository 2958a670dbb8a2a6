package ring

import (
	"fmt"

	clusterv1 "hawser/proto/cluster/v1"
)

// A Table is a list of records in the cluster state that contain secrets. Ring updates carry only
// its hash, and package feed copies its records to every node.
type Table struct {
	Name     string // appears in messages, file names and the routes of the peer port
	Records  func(*clusterv1.State) []*clusterv1.TenantRecord
	Hash     func(*clusterv1.State) uint64
	validate func([]*clusterv1.TenantRecord) outcome
}

// The tables of the cluster state.
var (
	Tenants = Table{
		Name:     "tenants",
		Records:  (*clusterv1.State).GetTenants,
		Hash:     (*clusterv1.State).GetTenantsHash,
		validate: func(r []*clusterv1.TenantRecord) outcome { return firstFailure(checkTenants(r), checkTenantTotals(r)) },
	}
	Settings = Table{
		Name:     "settings",
		Records:  (*clusterv1.State).GetSettings,
		Hash:     (*clusterv1.State).GetSettingsHash,
		validate: checkSettings,
	}
)

// Check validates a complete list of records that comes from a file or another node.
func (t Table) Check(records []*clusterv1.TenantRecord, hash uint64) error {
	if o := t.validate(records); !o.ok() {
		return fmt.Errorf("ring: invalid %s: %s", t.Name, o.message)
	}
	if _, got := MergeTenants(nil, 0, records); got != hash {
		return fmt.Errorf("ring: the records do not match %s_hash; they are damaged or incomplete", t.Name)
	}
	return nil
}
