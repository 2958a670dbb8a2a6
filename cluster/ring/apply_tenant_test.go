package ring

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

var testSalt = bytes.Repeat([]byte{7}, TenantSaltBytes)

// tenantWorld returns a cluster that accepts tenant commands.
func tenantWorld(t testing.TB) *world {
	w, n := newWorld(t), node("n1")
	n.CommandSet = TenantSet
	w.do(&clusterv1.RegisterNode{Node: n})
	w.do(&clusterv1.SetCommandSet{CommandSet: TenantSet})
	return w
}

func createTenant(name, document string) *clusterv1.PutTenant {
	return &clusterv1.PutTenant{Name: name, Document: []byte(document), Create: true, Salt: testSalt}
}

func (w *world) tenant(name string) *clusterv1.TenantRecord {
	w.t.Helper()
	if err := Tenants.Check(w.state.GetTenants(), w.state.GetTenantsHash()); err != nil {
		w.t.Fatal(err)
	}
	return FindTenant(w.state.GetTenants(), name)
}

func manyTenants(n, documentBytes int) *clusterv1.ImportTenants {
	all, document := new(clusterv1.ImportTenants), bytes.Repeat([]byte{'1'}, documentBytes)
	for i := range n {
		all.Tenants = append(all.Tenants, &clusterv1.TenantRecord{Name: fmt.Sprintf("t%05d", i), CreatedMs: 1, Salt: testSalt, Document: document})
	}
	return all
}

func TestTenantLifecycle(t *testing.T) {
	newWorld(t, "n1").refused(clusterv1.Code_CODE_UNSUPPORTED, createTenant("acme", "{}"))

	w := tenantWorld(t)
	version := w.state.GetVersion()
	w.refused(clusterv1.Code_CODE_NOT_FOUND, &clusterv1.PutTenant{Name: "acme", Document: []byte("{}")})
	w.do(createTenant("acme", "{}"))
	first := w.tenant("acme")
	w.refused(clusterv1.Code_CODE_CONFLICT, createTenant("acme", "{}"))
	w.refused(clusterv1.Code_CODE_UNCHANGED, &clusterv1.PutTenant{Name: "acme", Document: []byte("{}")})

	w.do(createTenant("other", "{}")) // does not affect the condition below
	update := command(&clusterv1.PutTenant{Name: "acme", Document: []byte(`{"pool":"a"}`)})
	update.IfModifyIndex = first.GetModifyIndex()
	if r := w.apply(update); r.GetCode() != clusterv1.Code_CODE_OK {
		t.Fatalf("got %v", r)
	}
	w.refusedCommand(clusterv1.Code_CODE_CONFLICT, update)
	if got := w.tenant("acme"); got.GetCreatedMs() != first.GetCreatedMs() || !bytes.Equal(got.GetSalt(), testSalt) || got.GetSuccessor() {
		t.Errorf("after an update: got %v", got)
	}

	w.refused(clusterv1.Code_CODE_CONFLICT, &clusterv1.RemoveTenant{Name: "acme", Purge: true})
	w.do(&clusterv1.RemoveTenant{Name: "acme"})
	if got := w.tenant("acme"); !got.GetRemoved() || len(got.GetDocument()) > 0 {
		t.Errorf("after the removal: got %v", got)
	}
	w.now -= 1000 // the next leader's clock is behind
	w.do(createTenant("acme", "{}"))
	if got := w.tenant("acme"); got.GetCreatedMs() <= first.GetCreatedMs() || !got.GetSuccessor() {
		t.Errorf("the second tenant is %v, and the first was %v", got, first)
	}
	for _, name := range []string{"acme", "other"} {
		w.do(&clusterv1.RemoveTenant{Name: name})
		w.do(&clusterv1.RemoveTenant{Name: name, Purge: true})
	}
	if w.tenant("acme") != nil || w.state.GetTenantsHash() != 0 || w.state.GetVersion() != version {
		t.Errorf("after the purge: got %v", w.state)
	}
}

func TestTenantLimits(t *testing.T) {
	w := tenantWorld(t)
	for _, p := range []*clusterv1.PutTenant{createTenant("a.b", "{}"), createTenant("health", "{}"), createTenant("", "{}"), createTenant("a", ""),
		createTenant("a", strings.Repeat("x", MaxTenantBytes+1)), {Name: "a", Document: []byte("{}"), Create: true}} {
		w.refused(clusterv1.Code_CODE_INVALID, p)
	}
	if _, r := Apply(w.state, 100, 1, command(manyTenants(MaxAllTenantsBytes/MaxTenantBytes+1, MaxTenantBytes))); r.GetCode() != clusterv1.Code_CODE_INVALID {
		t.Errorf("over the total size: got %v", r)
	}
	full, _ := Apply(w.state, 100, 1, command(manyTenants(MaxTenants, 2)))
	if _, r := Apply(full, 101, 1, command(createTenant("more", "{}"))); !strings.Contains(r.GetMessage(), "too many tenants") {
		t.Errorf("over the number: got %v", r)
	}
}

// TestTenantsStayOutOfTheRing verifies that ring updates and ring commands do not depend on the
// number of tenants.
func TestTenantsStayOutOfTheRing(t *testing.T) {
	w := tenantWorld(t)
	before := proto.Size(Public(w.state))
	w.do(manyTenants(1000, 100))
	if grown := proto.Size(Public(w.state)) - before; grown > 10 {
		t.Errorf("a ring update grew by %d bytes", grown)
	}
	if err := Check(Public(w.state)); err != nil {
		t.Error(err)
	}
	records := w.state.GetTenants()
	w.do(&clusterv1.SetWeight{Id: "n1", Weight: 50})
	if &w.state.GetTenants()[0] != &records[0] {
		t.Error("a ring command copied the tenants")
	}
}

func TestTenantSnapshot(t *testing.T) {
	w := tenantWorld(t)
	w.do(manyTenants(3, 10))
	w.do(&clusterv1.RemoveTenant{Name: "t00001"})
	var file bytes.Buffer
	if err := WriteSnapshot(&file, w.state); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadSnapshot(&file); err != nil || !proto.Equal(got, w.state) {
		t.Errorf("got %v, %v; want %v", got, err, w.state)
	}
	damaged := proto.CloneOf(w.state)
	damaged.Tenants[0].Document[0]++
	if Check(damaged) == nil {
		t.Error("Check accepted a changed document")
	}
}

func TestRestoreTenants(t *testing.T) {
	w := tenantWorld(t)
	for _, name := range []string{"changed", "gone", "reused"} {
		w.do(createTenant(name, "1"))
	}
	w.do(&clusterv1.RemoveTenant{Name: "reused"})
	backup := w.state
	w.do(&clusterv1.PutTenant{Name: "changed", Document: []byte("2")})
	w.do(&clusterv1.RemoveTenant{Name: "gone"})
	w.do(createTenant("later", "2"))
	w.do(createTenant("reused", "2"))
	var err error
	if w.state, _, err = Restore(w.state, backup); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"changed": "1", "gone": "1", "later": "2", "reused": "2"} {
		if got := string(w.tenant(name).GetDocument()); got != want {
			t.Errorf("%s: got document %q, want %q", name, got, want)
		}
	}
	if kept, _, err := Restore(w.state, newWorld(t, "n1").state); err != nil || kept.GetTenantsHash() != w.state.GetTenantsHash() {
		t.Errorf("a backup without tenants changed the tenants: %v", err)
	}

	w.do(&clusterv1.RemoveTenant{Name: "gone"})
	w.do(createTenant("gone", "3"))
	if _, _, err := Restore(w.state, backup); err == nil || !strings.Contains(err.Error(), "gone") {
		t.Errorf("a name that belongs to another tenant: got %v", err)
	}
	_, _, err = Restore(newWorld(t, "old").state, backup)
	if err == nil || !strings.Contains(err.Error(), "command set") {
		t.Errorf("a cluster whose command set has no tenants: got %v", err)
	}
	fresh := tenantWorld(t)
	if fresh.state, _, err = Restore(fresh.state, backup); err != nil || !fresh.tenant("reused").GetRemoved() {
		t.Errorf("a new cluster: got %v, %v", fresh.state, err)
	}
}
