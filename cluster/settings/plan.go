package settings

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// MaxVersions is the number of versions that a cluster keeps.
	MaxVersions = 20

	partBytes = 1 << 20
	// maxAddedBytes limits the records of one version, and maxKeptBytes those of all versions. The
	// previous version therefore always remains, and there is always room for the next one.
	maxAddedBytes = ring.MaxAllSettingsBytes / 3
	maxKeptBytes  = 2 * maxAddedBytes
)

// A Plan adds versions to a History.
type Plan struct {
	before, after History
	added         []*clusterv1.TenantRecord // sorted by name
}

// NewPlan returns a plan that changes nothing yet.
func NewPlan(h History) *Plan { return &Plan{before: h, after: h} }

// Result returns the history with the added versions.
func (p *Plan) Result() History { return p.after }

// Added returns the new records, for History.With.
func (p *Plan) Added() []*clusterv1.TenantRecord { return p.added }

// Add appends a version, and sets its number and its settings. The files must be named by FileName.
func (p *Plan) Add(v Version, d Document) error {
	v.Number, v.Text, v.Files = p.after.Current().Number+1, d.Text, slices.Sorted(maps.Keys(d.Files))
	encoded, err := v.encode()
	if err != nil {
		return err
	}
	added, total := append(slices.Clone(p.added), &clusterv1.TenantRecord{Name: v.recordName(), Document: encoded}), 0
	for name, data := range d.Files {
		if total += len(data); total > MaxFileBytes {
			return fmt.Errorf("the filter modules and descriptor sets exceed %d MiB", MaxFileBytes>>20)
		}
		if !slices.ContainsFunc(p.after.Versions, func(v Version) bool { return slices.Contains(v.Files, name) }) {
			added = append(added, splitFile(name, data)...)
		}
	}
	slices.SortFunc(added, func(a, b *clusterv1.TenantRecord) int { return strings.Compare(a.GetName(), b.GetName()) })
	after, err := p.before.With(added)
	if err != nil {
		return err
	}
	if max(sizeOf(added), sizeOf(after.recordsOf([]Version{v}))) > maxAddedBytes {
		return fmt.Errorf("the filter modules and descriptor sets exceed %d MiB after compression", maxAddedBytes>>20)
	}
	p.added, p.after = added, after
	return nil
}

// encode returns the record of a version, or an error that names the part that is too large.
func (v Version) encode() ([]byte, error) {
	bare := v
	bare.Revoked = nil
	settings, err := json.Marshal(bare)
	if err != nil {
		return nil, err
	}
	if len(settings) > MaxTextBytes {
		return nil, fmt.Errorf("the settings need %d bytes without their files, but the maximum is %d",
			len(settings), MaxTextBytes)
	}
	encoded, err := json.Marshal(v)
	if size := len(encoded) - len(settings); size > maxRevokedBytes {
		return nil, fmt.Errorf("the list of revoked credentials would need %d bytes for %d entries, but the maximum "+
			`is %d; to remove the credentials without revoking them, apply the settings without "revoke"`,
			size, len(v.Revoked), maxRevokedBytes)
	}
	return encoded, err
}

// Commands returns the Raft commands of the plan, in order and without their conditions.
func (p *Plan) Commands() (all []*clusterv1.ChangeSettings) {
	if unused := p.before.namesOutside(p.before.Versions); len(unused) > 0 {
		all = append(all, &clusterv1.ChangeSettings{Remove: unused})
	}
	kept := p.after.Versions
	for len(kept) > MaxVersions || sizeOf(p.after.recordsOf(kept)) > maxKeptBytes {
		kept = kept[1:]
	}
	last := &clusterv1.ChangeSettings{Remove: p.after.namesOutside(kept)}
	for _, r := range p.added {
		if fileOf(r) == "" {
			last.Put = append(last.Put, r)
		} else {
			all = append(all, &clusterv1.ChangeSettings{Put: []*clusterv1.TenantRecord{r}})
		}
	}
	return append(all, last)
}

// namesOutside returns the names of the records that the given versions do not need.
func (h History) namesOutside(versions []Version) (names []string) {
	needed := h.recordsOf(versions)
	for _, r := range h.records {
		if ring.FindTenant(needed, r.GetName()) == nil {
			names = append(names, r.GetName())
		}
	}
	return names
}

func splitFile(name string, data []byte) (records []*clusterv1.TenantRecord) {
	var compressed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&compressed, gzip.BestSpeed) // the level is valid, and writing to a buffer never fails
	_, _ = w.Write(data)
	_ = w.Close()
	for part := range slices.Chunk(compressed.Bytes(), partBytes) {
		records = append(records, &clusterv1.TenantRecord{Name: fmt.Sprintf("%s%s/%04d", filePrefix, name, len(records)), Document: part})
	}
	return records
}

func sizeOf(records []*clusterv1.TenantRecord) (total int) {
	for _, r := range records {
		total += len(r.GetDocument())
	}
	return total
}
