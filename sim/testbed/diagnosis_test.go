package testbed

import (
	"testing"

	"hawser/cluster/admin/api"
)

func TestFaultRejectsWrongDiagnoses(t *testing.T) {
	failed := func(id string) api.Finding { return api.Finding{Cause: &api.Cause{Nodes: []string{id}}} }
	n1, n2, symptom := failed("n1"), failed("n2"), api.Finding{Where: "n2"}
	fault := Fault{Nodes: []string{"n1"}}
	if err := fault.Check([]api.Finding{n1, symptom}); err != nil {
		t.Error(err)
	}
	for _, wrong := range [][]api.Finding{nil, {n2}, {symptom, n1}, {n1, n2}} {
		if fault.Check(wrong) == nil {
			t.Errorf("%+v was accepted", wrong)
		}
	}
}
