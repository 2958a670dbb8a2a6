package settings

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// TestPlans applies random changes to the real state machine, and interrupts some of them.
func TestPlans(t *testing.T) {
	random := testkit.Random(t)
	var state *clusterv1.State
	apply := func(c *clusterv1.Command) (done bool) {
		var result *clusterv1.Result
		state, result = ring.Apply(state, state.GetModifyIndex()+1, 1, c)
		return ring.IsDone(result)
	}
	change := func(step *clusterv1.ChangeSettings) bool {
		return apply(&clusterv1.Command{Body: &clusterv1.Command_ChangeSettings{ChangeSettings: step}})
	}
	apply(&clusterv1.Command{Body: &clusterv1.Command_Bootstrap{Bootstrap: &clusterv1.Bootstrap{ClusterId: "c1"}}})
	if change(new(clusterv1.ChangeSettings)) {
		t.Fatal("the command was accepted without command set 4")
	}
	apply(&clusterv1.Command{Body: &clusterv1.Command_SetCommandSet{SetCommandSet: &clusterv1.SetCommandSet{CommandSet: ring.SettingsSet}}})

	large := make([]byte, partBytes+partBytes/2)
	for i := range large {
		large[i] = byte(random.Uint32())
	}
	var h History
	stored := map[uint64]Document{}
	for i := 0; len(stored) < 2*MaxVersions; i++ {
		file := fmt.Append(nil, random.IntN(30))
		if i%10 == 0 {
			file = large[i:]
		}
		d, plan := Document{Text: fmt.Sprint(i), Files: map[string][]byte{FileName(file): file}}, NewPlan(h)
		if err := plan.Add(Version{IsStored: true}, d); err != nil {
			t.Fatal(err)
		}
		steps := plan.Commands()
		if random.IntN(3) == 0 {
			steps = steps[:random.IntN(len(steps))]
		} else {
			stored[uint64(len(stored)+1)] = d
		}
		for _, step := range steps {
			if step.IfHash = state.GetSettingsHash(); !change(step) || change(step) {
				t.Fatalf("change %d: a command must succeed exactly once", i)
			}
		}
		var err error
		if h, err = Read(state.GetSettings()); err != nil || h.Current().Number != uint64(len(stored)) {
			t.Fatalf("change %d: got version %d and %v, want %d", i, h.Current().Number, err, len(stored))
		}
	}
	for _, v := range h.Versions {
		if d, err := h.Open(v); err != nil || !reflect.DeepEqual(d, stored[v.Number]) {
			t.Errorf("version %d has changed: %v", v.Number, err)
		}
	}
	if unused := h.namesOutside(h.Versions); len(unused) > 0 || len(h.Versions) != MaxVersions {
		t.Errorf("got %d versions and the unused records %v", len(h.Versions), unused)
	}

	var snapshot bytes.Buffer
	if err := ring.WriteSnapshot(&snapshot, state); err != nil {
		t.Fatal(err)
	}
	if restored, err := ring.ReadSnapshot(&snapshot); err != nil || len(restored.GetSettings()) != len(state.GetSettings()) {
		t.Errorf("the snapshot has %d of %d records: %v", len(restored.GetSettings()), len(state.GetSettings()), err)
	}
	if len(ring.Public(state).GetSettings()) > 0 {
		t.Error("ring updates contain the settings")
	}
}

// TestLongListOfRevocations requires room for the largest settings beside any list that a version can have.
func TestLongListOfRevocations(t *testing.T) {
	entry := Revocation{Key: "applications.keys", Fingerprint: "123456789012"}
	longest := (maxRevokedBytes - len(`,"revoked":[`)) / len(`{"key":"applications.keys","fingerprint":"123456789012"},`)
	add := func(revocations, textBytes int) (*Plan, error) {
		plan := NewPlan(History{})
		v := Version{IsStored: true, Revoked: slices.Repeat([]Revocation{entry}, revocations)}
		return plan, plan.Add(v, Document{Text: strings.Repeat("a", textBytes)})
	}
	if plan, err := add(longest, MaxTextBytes-100); err != nil || sizeOf(plan.Added()) > ring.MaxSettingsRecordBytes {
		t.Errorf("got %v and a record of %d bytes", err, sizeOf(plan.Added()))
	}
	if _, err := add(longest+1, 1); !strings.Contains(fmt.Sprint(err), `without "revoke"`) {
		t.Errorf("got %v, want an error that names the list and the remedy", err)
	}
	if _, err := add(0, MaxTextBytes); !strings.Contains(fmt.Sprint(err), "the settings need") {
		t.Errorf("got %v, want an error that names the settings", err)
	}
}
