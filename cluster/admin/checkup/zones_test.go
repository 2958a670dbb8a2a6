package checkup

import (
	"slices"
	"testing"

	"hawser/cluster/admin/api"
)

func TestZoneFindings(t *testing.T) {
	fatal := api.Zone{Name: "a", Loss: api.ZoneLossNotSurvived, Reasons: []string{"1", "2", "3", "4", "5", "6"}}
	survived, unknown := api.Zone{Name: "b", Loss: api.ZoneLossSurvived}, api.Zone{Name: "c", Loss: api.ZoneLossUnknown}
	for name, c := range map[string]struct {
		zones   []api.Zone
		summary string
		want    []string
	}{
		"no zones": {},
		"one zone": {zones: []api.Zone{fatal}, summary: "would not survive the loss of zone a"},
		"survived": {zones: []api.Zone{survived, survived}, summary: "would survive"},
		"unknown":  {zones: []api.Zone{survived, unknown}, summary: "unknown"},
		"not survived": {zones: []api.Zone{fatal, survived, unknown}, summary: "would not survive the loss of zone a",
			want: []string{"the cluster would not survive the loss of zone a: 1; 2; 3; 4; and 2 more"}},
	} {
		all := new(findings)
		State{Cluster: &api.Cluster{Zones: c.zones}, Nodes: &api.Nodes{Nodes: make([]api.Node, 3)}}.checkZones(all)
		var got []string
		for _, f := range *all {
			got = append(got, f.What)
		}
		if summary := ZoneLoss(c.zones); !slices.Equal(got, c.want) || summary != c.summary {
			t.Errorf("%s: got %q and the summary %q, want %q and %q", name, got, summary, c.want, c.summary)
		}
	}
}
