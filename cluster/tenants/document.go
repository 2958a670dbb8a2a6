package tenants

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	clusterv1 "hawser/proto/cluster/v1"
)

// MaxSettingsBytes limits the JSON form of a tenant's settings. It is below the limit of the
// state machine, so that there is always room for the reason of a suspension.
const MaxSettingsBytes = 32 << 10

// unreadable is the Reason of a tenant whose document cannot be decoded.
const unreadable = "this node cannot read the tenant's settings; upgrade the node"

// ParseSettings decodes settings that an operator wrote. It rejects unknown fields, so that a
// misspelled setting is not silently ignored.
func ParseSettings(document []byte) (Settings, error) {
	var s Settings
	d := json.NewDecoder(bytes.NewReader(document))
	d.DisallowUnknownFields()
	err := d.Decode(&s)
	var wrongType *json.UnmarshalTypeError
	if errors.As(err, &wrongType) {
		return s, fmt.Errorf("setting %q must be %s", wrongType.Field, describeType(wrongType.Type.Kind().String()))
	}
	if err != nil {
		return s, errors.New(strings.Replace(strings.TrimPrefix(err.Error(), "json: "), "unknown field", "unknown setting", 1))
	}
	if _, err := d.Token(); err != io.EOF {
		return s, errors.New("unexpected data after the settings")
	}
	return s, nil
}

func describeType(kind string) string {
	switch kind {
	case "slice":
		return "a list"
	case "struct", "map":
		return "an object"
	case "string":
		return "a string"
	case "bool":
		return "true or false"
	case "float64":
		return "a number"
	}
	return "a whole number"
}

// Encode returns the document that Raft stores. It contains the secrets.
func (s Settings) Encode() []byte {
	document, err := json.Marshal(s)
	if err != nil {
		panic(fmt.Sprintf("tenants: cannot encode settings: %v", err))
	}
	return document
}

// FromRecord returns the tenant in a record that is not a tombstone. It ignores settings that
// a newer release has added. If the document cannot be decoded, the tenant is suspended,
// because its clients must not be served with the node-wide settings.
func FromRecord(r *clusterv1.TenantRecord) *Tenant {
	t := &Tenant{Name: r.GetName(), Created: r.GetCreatedMs(), Successor: r.GetSuccessor(), Version: r.GetModifyIndex()}
	if json.Unmarshal(r.GetDocument(), &t.Settings) != nil {
		t.Settings = Settings{Suspended: true, Reason: unreadable}
	}
	if found := t.placeholders(); len(found) > 0 {
		t.placeholderKey = found[0].key
	}
	return t
}

// Next returns the set for a complete, sorted list of records. It reuses each tenant of s
// whose record is unchanged according to the "same" function.
func (s *Set) Next(records []*clusterv1.TenantRecord, same func(*clusterv1.TenantRecord) bool) *Set {
	next := &Set{known: true, tenants: make(map[string]*Tenant, len(records)), removed: map[string]Tombstone{}, names: make([]string, 0, len(records))}
	for _, r := range records {
		name := r.GetName()
		if r.GetRemoved() {
			next.removed[name] = Tombstone{Name: name, Created: r.GetCreatedMs()}
			continue
		}
		t := s.tenants[name]
		if t == nil || !same(r) {
			t = FromRecord(r)
		}
		next.tenants[name], next.names = t, append(next.names, name)
	}
	return next
}
