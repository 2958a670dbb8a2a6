package ring

import (
	"bytes"
	"cmp"
	"slices"

	clusterv1 "hawser/proto/cluster/v1"
)

// SettingsSet is the command set that introduced the stored settings.
const SettingsSet = 4

// changeSettings removes and adds records. The state machine does not interpret them.
func (ch *change) changeSettings(p *clusterv1.ChangeSettings) outcome {
	if have := ch.state.GetCommandSet(); have < SettingsSet {
		return unsupportedOutcome("stored settings require command set %d, but the cluster uses %d", SettingsSet, have)
	}
	hash := ch.state.GetSettingsHash()
	if p.GetIfHash() != hash {
		return conflictOutcome("another request has changed the settings; review them and retry")
	}
	if o := checkSettings(p.GetPut()); !o.ok() {
		return o
	}
	var kept, added []*clusterv1.TenantRecord
	for _, r := range ch.state.GetSettings() {
		if slices.Contains(p.GetRemove(), r.GetName()) {
			hash -= hashTenant(r)
		} else {
			kept = append(kept, r)
		}
	}
	for _, r := range p.GetPut() {
		added = append(added, &clusterv1.TenantRecord{Name: r.GetName(), ModifyIndex: ch.index, Document: bytes.Clone(r.GetDocument())})
	}
	ch.state.Settings, ch.state.SettingsHash = MergeTenants(kept, hash, added)
	return checkSettings(ch.state.GetSettings())
}

func checkSettings(records []*clusterv1.TenantRecord) outcome {
	total := 0
	for _, r := range records {
		if r.GetName() == "" || len(r.GetName()) > MaxKeyBytes || len(r.GetDocument()) > MaxSettingsRecordBytes {
			return invalidOutcome("the settings record %s is malformed or too large", quote(r.GetName()))
		}
		total += len(r.GetDocument())
	}
	if len(records) > MaxSettingsRecords || total > MaxAllSettingsBytes {
		return invalidOutcome("the stored settings are too large: %d bytes in %d records (maximum %d in %d)",
			total, len(records), MaxAllSettingsBytes, MaxSettingsRecords)
	}
	if !isStrictlyAscending(records, func(a, b *clusterv1.TenantRecord) int { return cmp.Compare(a.GetName(), b.GetName()) }) {
		return invalidOutcome("the settings records are not sorted by name, or a name appears twice")
	}
	return done
}
