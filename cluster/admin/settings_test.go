package admin_test

import (
	"context"
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
)

// fakeSettings accepts every request. Package tests/operate tests the real implementation.
type fakeSettings struct{}

func (fakeSettings) Describe(context.Context) (*api.Settings, error) {
	return &api.Settings{Versions: []api.SettingsVersion{{}}, Nodes: []api.NodeSettings{{}}}, nil
}

func (fakeSettings) Export(api.ExportSettings) (*api.SettingsDocument, error) {
	return &api.SettingsDocument{Files: map[string][]byte{"a": {1}}}, nil
}

func (fakeSettings) Change(context.Context, admin.SettingsChange) (*api.SettingsOutcome, error) {
	return &api.SettingsOutcome{Differences: []api.SettingsDifference{{}}}, nil
}

func TestAmbiguousSettingsChange(t *testing.T) {
	g := newRig(t, nil, "n1")
	for _, r := range []api.ChangeSettings{{}, {Text: "{}", Rollback: true}, {Rollback: true, UseFiles: true}, {Text: "{}", To: 1}} {
		if a := g.ask("n1", "POST", "/v1/settings", r); a.status != 400 {
			t.Errorf("%+v: got %d %s", r, a.status, a.body)
		}
	}
	for header, want := range map[string]int{"If-Match": 400, "Hawser-Cluster": 403} {
		if a := g.ask("n1", "POST", "/v1/settings", api.ChangeSettings{Rollback: true}, header, "7"); a.status != want {
			t.Errorf("%s: got %d %s, want %d", header, a.status, a.body, want)
		}
	}
}
