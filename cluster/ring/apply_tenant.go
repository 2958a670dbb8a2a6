package ring

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// TenantSet is the command set that introduced the tenant commands.
const TenantSet = 3

const maxFingerprintBytes = 32

// putTenant registers a tenant or replaces its document.
func (ch *change) putTenant(p *clusterv1.PutTenant) outcome {
	old := FindTenant(ch.state.GetTenants(), p.GetName())
	r := &clusterv1.TenantRecord{
		Name:      p.GetName(),
		Document:  bytes.Clone(p.GetDocument()),
		CreatedMs: old.GetCreatedMs(),
		Salt:      old.GetSalt(),
		Successor: old.GetSuccessor(),
	}
	switch {
	case p.GetCreate() && IsRegistered(old):
		return conflictOutcome("tenant %s already exists; run hawser tenant set to change it", p.GetName())
	case p.GetCreate():
		r.CreatedMs, r.Salt, r.Successor = max(ch.now, old.GetCreatedMs()+1), bytes.Clone(p.GetSalt()), old != nil
	case !IsRegistered(old):
		return tenantNotFound(p.GetName())
	case bytes.Equal(old.GetDocument(), r.GetDocument()):
		return unchanged
	}
	if o := ch.revoke(p.GetRevoke()); !o.ok() {
		return o
	}
	return ch.storeTenants(r)
}

// revoke adds fingerprints to the revoked credentials.
func (ch *change) revoke(fingerprints []string) outcome {
	if len(fingerprints) == 0 {
		return done
	}
	if have := ch.state.GetCommandSet(); have < RevocationSet {
		return unsupportedOutcome("revoked credentials require command set %d, but the cluster uses %d",
			RevocationSet, have)
	}
	known := make(map[string]bool, len(ch.state.GetRevoked()))
	var all []string
	for _, fingerprint := range slices.Concat(ch.state.GetRevoked(), fingerprints) {
		if len(fingerprint) > maxFingerprintBytes {
			return conflictOutcome("a fingerprint has %d bytes, but the maximum is %d",
				len(fingerprint), maxFingerprintBytes)
		}
		if !known[fingerprint] {
			known[fingerprint], all = true, append(all, fingerprint)
		}
	}
	ch.state.Revoked = all[max(0, len(all)-MaxRevoked):]
	return done
}

// removeTenant replaces a tenant with a tombstone, or deletes a tombstone.
// Without a tombstone, the name would fall back to the node-wide keys.
func (ch *change) removeTenant(p *clusterv1.RemoveTenant) outcome {
	i, found := findTenant(ch.state.GetTenants(), p.GetName())
	if !found {
		return tenantNotFound(p.GetName())
	}
	old := ch.state.Tenants[i]
	switch {
	case p.GetPurge() && !old.GetRemoved():
		return conflictOutcome("tenant %s has not been removed; remove it before you purge its name", p.GetName())
	case p.GetPurge():
		ch.state.Tenants = slices.Delete(slices.Clone(ch.state.Tenants), i, i+1)
		ch.state.TenantsHash -= hashTenant(old)
		return done
	case old.GetRemoved():
		return unchanged
	}
	return ch.storeTenants(&clusterv1.TenantRecord{Name: old.GetName(), CreatedMs: old.GetCreatedMs(), Removed: true})
}

// importTenants stores records from a backup. It never removes or replaces a tenant that has
// been registered since, because the nodes would then delete that tenant's data.
func (ch *change) importTenants(saved []*clusterv1.TenantRecord) outcome {
	var changed []*clusterv1.TenantRecord
	for _, r := range saved {
		old := FindTenant(ch.state.GetTenants(), r.GetName())
		switch {
		case old != nil && r.GetRemoved():
		case IsRegistered(old) && old.GetCreatedMs() != r.GetCreatedMs():
			return conflictOutcome(
				"tenant %s was registered separately from the tenant of that name in the backup; remove it first",
				old.GetName())
		case !IsRegistered(old) || !bytes.Equal(old.GetDocument(), r.GetDocument()):
			changed = append(changed, proto.CloneOf(r))
		}
	}
	if len(changed) == 0 {
		return unchanged
	}
	return ch.storeTenants(changed...)
}

// storeTenants adds or replaces records, which must be sorted by name. It takes ownership of them.
func (ch *change) storeTenants(records ...*clusterv1.TenantRecord) outcome {
	if have := ch.state.GetCommandSet(); have < TenantSet {
		return unsupportedOutcome(
			"tenants require command set %d, but the cluster uses %d; upgrade every node, then raise the command set",
			TenantSet, have)
	}
	if o := checkTenants(records); !o.ok() {
		return o
	}
	for _, r := range records {
		r.ModifyIndex = ch.index
	}
	ch.state.Tenants, ch.state.TenantsHash = MergeTenants(ch.state.GetTenants(), ch.state.GetTenantsHash(), records)
	return checkTenantTotals(ch.state.GetTenants())
}

// checkTenantPrecondition compares if_modify_index with the record of a tenant.
func checkTenantPrecondition(s *clusterv1.State, name string, want uint64) outcome {
	if got := FindTenant(s.GetTenants(), name).GetModifyIndex(); got != want {
		return conflictOutcome("tenant %s has changed: modify_index is %d, expected %d; read the tenant and retry",
			quote(name), got, want)
	}
	return done
}

// TargetTenant returns the name of the tenant that c applies to, or "" if there is no such
// tenant. The command's if_modify_index is compared with that tenant's modify_index.
func TargetTenant(c *clusterv1.Command) string {
	if p := c.GetPutTenant(); p != nil {
		return p.GetName()
	}
	return c.GetRemoveTenant().GetName()
}

func tenantNotFound(name string) outcome {
	return notFound("tenant %s not found; run hawser tenant ls to see the registered tenants", quote(name))
}
