package ring

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cespare/xxhash/v2"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
)

// IsRegistered reports whether r is the record of a tenant, rather than nil or a tombstone.
func IsRegistered(r *clusterv1.TenantRecord) bool { return r != nil && !r.GetRemoved() }

// FindTenant returns the record with the given name from a sorted list, or nil.
func FindTenant(records []*clusterv1.TenantRecord, name string) *clusterv1.TenantRecord {
	if i, found := findTenant(records, name); found {
		return records[i]
	}
	return nil
}

func findTenant(records []*clusterv1.TenantRecord, name string) (int, bool) {
	return slices.BinarySearchFunc(records, name, func(r *clusterv1.TenantRecord, name string) int {
		return cmp.Compare(r.GetName(), name)
	})
}

// MergeTenants adds or replaces records in a list that has the given hash. It returns a new
// list and its hash. Both arguments must be sorted by name.
func MergeTenants(
	list []*clusterv1.TenantRecord,
	hash uint64,
	changed []*clusterv1.TenantRecord,
) ([]*clusterv1.TenantRecord, uint64) {
	merged := make([]*clusterv1.TenantRecord, 0, len(list)+len(changed))
	for _, r := range changed {
		i, found := findTenant(list, r.GetName())
		merged, list = append(append(merged, list[:i]...), r), list[i:]
		hash += hashTenant(r)
		if found {
			hash -= hashTenant(list[0])
			list = list[1:]
		}
	}
	return append(merged, list...), hash
}

// hashTenant returns a record's term in State.tenants_hash. The function is part of the
// stored format and must never change.
func hashTenant(r *clusterv1.TenantRecord) uint64 {
	head := binary.BigEndian.AppendUint64(nil, r.GetModifyIndex())
	head = binary.BigEndian.AppendUint64(head, uint64(r.GetCreatedMs()))
	if r.GetSuccessor() {
		head = append(head, 1)
	}
	h := xxhash.New()
	for _, part := range [][]byte{head, []byte(r.GetName()), {0}, r.GetSalt(), r.GetDocument()} {
		_, _ = h.Write(part) // writing to a hash never fails
	}
	return h.Sum64()
}

// checkTenants validates the order of the records and each record. The state machine does not
// interpret documents, so that a release can add settings without a new command set.
func checkTenants(records []*clusterv1.TenantRecord) outcome {
	for _, r := range records {
		if err := names.CheckTenant(r.GetName()); err != nil {
			return invalidOutcome("%v", err)
		}
		switch n := len(r.GetDocument()); {
		case n > MaxTenantBytes:
			return invalidOutcome("the settings of tenant %s are too large: %d bytes (maximum %d)",
				r.GetName(), n, MaxTenantBytes)
		case r.GetRemoved() != (n == 0), r.GetCreatedMs() <= 0, !r.GetRemoved() && len(r.GetSalt()) != TenantSaltBytes,
			len(r.GetSalt()) > TenantSaltBytes:
			return invalidOutcome("the record of tenant %s is malformed", r.GetName())
		}
	}
	byName := func(a, b *clusterv1.TenantRecord) int { return cmp.Compare(a.GetName(), b.GetName()) }
	if !isStrictlyAscending(records, byName) {
		return invalidOutcome("the tenants are not sorted by name, or a name appears twice")
	}
	return done
}

func checkTenantTotals(records []*clusterv1.TenantRecord) outcome {
	if len(records) > MaxTenants {
		return invalidOutcome("too many tenants: the maximum is %d, including removed tenants; "+
			"run hawser tenant purge to free the name of a removed tenant", MaxTenants)
	}
	total := 0
	for _, r := range records {
		total += len(r.GetDocument())
	}
	if total > MaxAllTenantsBytes {
		return invalidOutcome("the settings of all tenants are too large: %d bytes (maximum %d)",
			total, MaxAllTenantsBytes)
	}
	return done
}

// restoreTenants imports the tenants of a backup into s, which the caller owns.
func restoreTenants(s, backup *clusterv1.State) error {
	if len(backup.GetTenants()) == 0 {
		return nil
	}
	ch := &change{index: s.GetModifyIndex() + 1, state: s}
	if len(backup.GetRevoked()) > 0 {
		if o := ch.revoke(backup.GetRevoked()); !o.ok() {
			return errors.New(o.message)
		}
	}
	if o := ch.importTenants(backup.GetTenants()); !o.ok() && o != unchanged {
		return errors.New(o.message)
	}
	return nil
}
