package operate

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
)

// TestDoctorSections verifies that the runbook contains every section that a finding refers
// to.
func TestDoctorSections(t *testing.T) {
	root := filepath.Join("..", "..", "..", "..", "..")
	runbook, err := os.ReadFile(filepath.Join(root, "deploy", "RUNBOOK.md"))
	if err != nil {
		t.Fatal(err)
	}
	sections := map[string]bool{}
	for _, title := range regexp.MustCompile(`(?m)^## (.*)$`).FindAllStringSubmatch(string(runbook), -1) {
		sections[strings.ReplaceAll(strings.ToLower(strings.Trim(title[1], "?")), " ", "-")] = true
	}
	var own []byte
	for _, file := range []string{"doctor.go", filepath.Join(root, "cluster", "admin", "checkup", "checkup.go")} {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		own = append(own, source...)
	}
	nodes, err := filepath.Glob(filepath.Join(root, "edge", "node", "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	watchers, err := filepath.Glob(filepath.Join(root, "edge", "observe", "host", "*[^t].go"))
	if err != nil {
		t.Fatal(err)
	}
	nodes = append(nodes, watchers...)
	text := string(own) + `Runbook: "` + checkup.UnsureRunbook + `"}`
	for _, file := range nodes {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text += string(source)
	}
	checks, err := filepath.Glob(filepath.Join(root, "cluster", "admin", "checkup", "*[^t].go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range checks { // every hyphenated string in that package is an anchor
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, anchor := range regexp.MustCompile(`"[a-z]+(-[a-z]+)+"`).FindAllString(string(source), -1) {
			text += "Runbook: " + anchor + "}"
		}
	}
	found := 0
	for _, m := range regexp.MustCompile(`(?:Runbook: |add\(|, )"([a-z-]+)"(?:\}|, ")`).
		FindAllStringSubmatch(text, -1) {
		if strings.Contains(m[0], "Runbook: ") || strings.Contains(string(own), m[0]) {
			found++
			if !sections[m[1]] {
				t.Errorf("the RUNBOOK has no section %q", m[1])
			}
		}
	}
	if found < 15 {
		t.Errorf("found %d sections only: the pattern of this test is wrong", found)
	}
}

// TestDoctorAndOlderPrograms verifies that a node that does not report its problems is
// flagged as running an older version. If that node is the responding node, no other node
// is flagged.
func TestDoctorAndOlderPrograms(t *testing.T) {
	node := func(id, program string, reports bool) api.Node {
		return api.Node{
			ID:             id,
			State:          "active",
			HealthPermille: 1000,
			Program:        program,
			Status:         &api.NodeStatus{Ready: true, Reports: reports},
		}
	}
	for _, test := range []struct {
		source string
		want   string
	}{{"n1", "n2 cluster"}, {"n2", "n2 cluster"}} {
		s := &clusterReport{
			State: checkup.State{
				Cluster: &api.Cluster{Leader: test.source},
				Voters:  new(api.RaftServers),
				Nodes: &api.Nodes{
					Nodes:  []api.Node{node("n1", "v0.2.0", test.source == "n1"), node("n2", "v0.1.0", false)},
					Source: api.Source{Node: test.source},
				},
			},
		}
		var where []string
		for _, f := range s.listFindings() {
			where = append(where, f.Where)
		}
		if got := strings.Join(where, " "); got != test.want {
			t.Errorf("%s answers: got %s, want %s", test.source, got, test.want)
		}
	}
}
