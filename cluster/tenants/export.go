package tenants

import (
	"bytes"
	"encoding/json"
	"fmt"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// exportFormat is the version of the format that Export writes.
const exportFormat = 1

type export struct {
	Format  int              `json:"hawser_tenants"`
	Tenants []exportedRecord `json:"tenants"`
}

type exportedRecord struct {
	Name      string          `json:"name"`
	Created   int64           `json:"created_ms"`
	Removed   bool            `json:"removed,omitempty"`
	Successor bool            `json:"successor,omitempty"`
	Salt      []byte          `json:"salt,omitempty"`
	Settings  json.RawMessage `json:"settings,omitempty"`
}

// Export encodes records, including their secrets, as one JSON document for a backup.
func Export(records []*clusterv1.TenantRecord) ([]byte, error) {
	e := export{Format: exportFormat, Tenants: []exportedRecord{}}
	for _, r := range records {
		e.Tenants = append(e.Tenants, exportedRecord{r.GetName(), r.GetCreatedMs(), r.GetRemoved(), r.GetSuccessor(), r.GetSalt(), r.GetDocument()})
	}
	return json.Marshal(e)
}

// ParseExport decodes and validates the result of Export.
func ParseExport(data []byte) ([]*clusterv1.TenantRecord, error) {
	var e export
	if err := json.Unmarshal(data, &e); err != nil {
		return nil, fmt.Errorf("tenants: cannot decode the export: %w", err)
	}
	if e.Format != exportFormat {
		return nil, fmt.Errorf("tenants: the export has format %d, but this version reads format %d", e.Format, exportFormat)
	}
	var records []*clusterv1.TenantRecord
	for _, t := range e.Tenants {
		var document bytes.Buffer
		if !t.Removed && (json.Unmarshal(t.Settings, new(Settings)) != nil || json.Compact(&document, t.Settings) != nil) {
			return nil, fmt.Errorf("tenants: the export has invalid settings for tenant %.64q", t.Name)
		}
		records = append(records, &clusterv1.TenantRecord{Name: t.Name, CreatedMs: t.Created, Removed: t.Removed, Successor: t.Successor, Salt: t.Salt, Document: document.Bytes()})
	}
	_, hash := ring.MergeTenants(nil, 0, records)
	return records, ring.Tenants.Check(records, hash)
}
