package webhook

import (
	"encoding/json"
	"net/http"
	"testing"
)

// acmeID is the ID that release 0.4.0 stores for receiver "crm" of tenant "acme", registered at time 1.
const acmeID = "8pqFsYfUIhid"

// releasedTenantCheckpoint holds the fields from which release 0.4.0 resumes delivery.
type releasedTenantCheckpoint struct {
	Stream  string
	Next    [2]uint64
	Pending map[string]uint64
	Unused  bool
}

func (w *world) readTenantCheckpoint(t *testing.T) (m releasedTenantCheckpoint) {
	t.Helper()
	text, _, _ := w.Load(t.Context(), "+tenants")
	if err := json.Unmarshal(text, &m); err != nil {
		t.Fatal(err)
	}
	return m
}

// TestReleasedTenantCheckpoint verifies that delivery resumes from a checkpoint in the format of
// release 0.4.0, and that the next checkpoint has the same format.
func TestReleasedTenantCheckpoint(t *testing.T) {
	w, x := newWorld(), newTarget(t)
	x.reply(func(w http.ResponseWriter, _ *http.Request, all []message) bool {
		rejected := all[0].Data.Session == "rejected"
		if rejected {
			w.WriteHeader(http.StatusInternalServerError)
		}
		return !rejected
	})
	for i, session := range []string{"sent", "pending", "rejected", "next"} {
		w.write("node-1", as("acme", session, opened(session, uint64(i+1), 1, "")))
	}
	const released = `{"stream":"one","next":[4,0],"pending":{"` + acmeID +
		`":2},"node":"node-1","saved":"2026-01-02T15:04:05Z"}`
	if _, err := w.Save(t.Context(), "+tenants", []byte(released), 0); err != nil {
		t.Fatal(err)
	}
	n := w.beginTenants(t, map[string]*target{"acme": x})
	x.await(t, 2)
	n.end()
	for session, want := range map[string]int{"sent": 0, "pending": 1, "next": 1} {
		got := len(x.of(session))
		if got != want {
			t.Errorf("session %s: got %d events, want %d", session, got, want)
		}
	}
	m := w.readTenantCheckpoint(t)
	atEnd := m.Stream == "one" && m.Next == [2]uint64{5, 0}
	if !atEnd || m.Pending[acmeID] != 3 {
		t.Errorf("got %+v, want batch 5 next and batch 3 pending", m)
	}
}

// TestUnusedTenantCheckpoint verifies that an idle term records the removal of the last receiver.
// Otherwise, the next receiver would get events from before it was added.
func TestUnusedTenantCheckpoint(t *testing.T) {
	w := newWorld()
	n := w.beginTenants(t, map[string]*target{"acme": newTarget(t)})
	n.SetTenantReceivers("acme", 1, nil)
	await(t, "an unused checkpoint", func() bool { return w.readTenantCheckpoint(t).Unused })
}

// TestTenantsSkipRestoredEvents restores a journal without the tenants' checkpoint.
func TestTenantsSkipRestoredEvents(t *testing.T) {
	w, x := newWorld(), newTarget(t)
	w.restored = 1
	w.write("node-1", as("acme", "restored", opened("restored", 1, 1, "")))
	w.write("node-1", as("acme", "new", opened("new", 2, 1, "")))
	if _, err := w.Save(t.Context(), "+tenants", []byte(`{"stream":"replaced","next":[9,0]}`), 0); err != nil {
		t.Fatal(err)
	}
	w.beginTenants(t, map[string]*target{"acme": x})
	await(t, "a checkpoint at the end of the journal", func() bool {
		m := w.readTenantCheckpoint(t)
		return m.Next[0] == 3 && len(m.Pending) == 0
	})
	restored, added := len(x.of("restored")), len(x.of("new"))
	if restored != 0 || added != 1 {
		t.Errorf("got %d restored and %d new events, want 0 and 1", restored, added)
	}
}
