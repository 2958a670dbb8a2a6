package webhook

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

func as(tenant, user string, r *clusterv1.JournalRecord) *clusterv1.JournalRecord {
	r.Tenant, r.User = tenant, user
	return r
}

// rejectBad makes the target reject sessions whose IDs begin with "bad", until the returned
// flag is set.
func rejectBad(x *target) (repaired *atomic.Bool) {
	repaired = new(atomic.Bool)
	x.reply(func(w http.ResponseWriter, _ *http.Request, all []message) bool {
		if repaired.Load() ||
			!slices.ContainsFunc(all, func(m message) bool { return strings.HasPrefix(m.Data.Session, "bad") }) {
			return true
		}
		w.WriteHeader(http.StatusInternalServerError)
		return false
	})
	return repaired
}

// TestManyFailingEventsInMark verifies that a new sender does not repeat other users'
// events when one user has more undelivered events than a checkpoint can list.
func TestManyFailingEventsInMark(t *testing.T) {
	t.Parallel()
	w, x := newWorld(), newTarget(t)
	rejectBad(x)
	n := w.begin(t, x.Receiver)
	for i := range uint64(maxOwed + 100) {
		w.write("node-1", opened(fmt.Sprint("bad", i), i+1, 1, ""))
	}
	w.write("node-1", as("demo", "bob", opened("good", 5000, 1, "")))
	x.await(t, 1)
	await(t, "ann fails", func() bool { return n.Stats().Failing == 1 })
	n.end()
	w.start(t, x.Receiver)
	w.write("node-1", as("demo", "bob", closed("good", 5000, 1, 1000)))
	x.await(t, 2)
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.got) != 2 {
		t.Errorf("got %d deliveries, want 2", len(x.got))
	}
}

// TestReleasedMark verifies that delivery resumes at exactly the right place from a
// checkpoint in the previous release's format.
func TestReleasedMark(t *testing.T) {
	w, x := newWorld(), newTarget(t)
	w.write("node-1", opened("sent", 1, 1, ""), opened("owed", 2, 1, ""), opened("dead", 3, 1, ""))
	w.write("node-1", opened("next", 4, 1, ""))
	const released = `{"stream":"one","next":[2,0],"owed":[[1,1]],"dead":[{"from":[1,2],"to":[1,2],"events":1,"first":"2026-01-02T15:04:05Z"}],` +
		`"node":"node-1","saved":"2026-01-02T15:04:05Z","waiting":1,"oldest":"2026-01-02T15:04:05Z"}`
	if _, err := w.Save(t.Context(), "crm", []byte(released), 0); err != nil {
		t.Fatal(err)
	}
	w.start(t, x.Receiver)
	x.await(t, 2)
	await(t, "the mark is saved", func() bool {
		m := w.mark(t)
		return m.Waiting == 0 && m.Next == storedPosition{3, 0}
	})
	if len(x.of("owed")) != 1 || len(x.of("next")) != 1 || eventsIn(w.mark(t).Dead) != 1 {
		t.Errorf("got the events %+v and the mark %+v", x.events(), w.mark(t))
	}
}

// TestMarkFits verifies that backlogs do not increase the maximum size of a checkpoint.
func TestMarkFits(t *testing.T) {
	far := storedPosition{1 << 30, 1 << 61}
	plain, exact := new(checkpoint), &checkpoint{Failing: strings.Repeat("x", maxStatusBytes), Deferred: maxBacklogs}
	plain.setProgress(progress{Next: far, Owed: slices.Repeat([]storedPosition{far}, maxOwed)})
	p := progress{
		Next:     far,
		Owed:     slices.Repeat([]storedPosition{far}, maxOwedWithBacklogs),
		Backlogs: make(map[string]storedPosition),
	}
	for i := range maxBacklogs {
		p.Backlogs[origin{tenant: fmt.Sprint(i)}.idOf(tenantScope)] = far
	}
	exact.setProgress(p)
	if len(exact.encode()) > len(plain.encode()) {
		t.Errorf("got %d bytes, want at most %d", len(exact.encode()), len(plain.encode()))
	}
}
