//go:build slow

package browser

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/proto/support/ticks"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// watchOrders records the publications before Mirror sees them, because Mirror would repair their faults.
const watchOrders = `
Object.assign(window, { last: 0, faults: [] });
hw.subscribe("orders:1", ({ version, order }) => {
  if (last && version !== last + 1 || order?.status === "rolled back") faults.push(JSON.stringify({ last, version, order }));
  last = version;
});`

// TestDatabaseRecipe runs the database-page recipe with eight writers, while the node and the database crash.
func TestDatabaseRecipe(t *testing.T) {
	t.Parallel()
	newBrowser(t) // skips the test if there is no browser
	const recipe = "database-page"
	db := harness.StartPostgres(t)
	db.Run(t, recipeBlock(t, recipe, "orders.sql"))
	pages := http.NewServeMux()
	pages.Handle("/", recipeSite(t, recipeBlock(t, recipe, "page.js")+watchOrders, "orders:1"))
	pages.HandleFunc("/orders", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, db.Text(t, "SELECT snapshot(1)")) })
	site := httptest.NewServer(pages)
	t.Cleanup(site.Close)
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  1,
		Config: strings.Replace(recipeConfig(t, recipe), "history_messages: 1000", "history_messages: 100000", 1), // a slow reconnect must not cause a gap
		Errors: harness.EvictionErrors,
		Own: func(*harness.Node) []string {
			return []string{"--edge.origins=" + site.URL, "--edge.recovery_messages=100000", "--outbox.url=" + db.URL()}
		},
	})
	ann := openRecipe(t, site.URL, "ann", c.Nodes[0].Edge)
	db.Run(t, recipeBlock(t, recipe, "demo.sql"))
	ann.Wait("output", "1: new, 2: paid")

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var writers sync.WaitGroup
	t.Cleanup(writers.Wait)
	for i := range uint64(8) {
		random := rand.New(rand.NewPCG(testkit.Seed(t), i))
		writers.Go(func() {
			for ticks.Sleep(ctx, 150*time.Millisecond) {
				_ = db.Exec(t.Context(), changeOrder(random)) // fails while the database is down
			}
		})
	}
	awaitChanges := func() {
		var first, last int
		ann.evaluate("last", &first)
		testkit.Within(t, 3*testkit.Patience, "the page receives more changes", func() bool { ann.evaluate("last", &last); return last > first+20 })
	}
	for range 3 {
		awaitChanges()
		c.Crash(c.Nodes...)
		c.Start(c.Nodes...)
	}
	awaitChanges()
	db.Crash()
	if err := db.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	bob := openRecipe(t, site.URL, "bob", c.Nodes[0].Edge) // loads its snapshot during the writes
	awaitChanges()
	stop()
	writers.Wait()
	want := db.Text(t, "SELECT string_agg(id || ': ' || status, ', ' ORDER BY id) FROM orders")
	for _, tab := range []*Tab{ann, bob} {
		var got string
		if !testkit.Poll(func() bool { tab.evaluate(`document.querySelector("output").textContent`, &got); return got == want }) {
			t.Errorf("%s shows %q, want %q", tab.name, got, want)
		}
		if tab.evaluate("faults.join()", &got); got != "" {
			t.Errorf("%s has received changes that are repeated, out of order or rolled back: %s", tab.name, got)
		}
		tab.CheckProblems(networkProblem)
	}
}

func changeOrder(random *rand.Rand) string {
	const upsert = "INSERT INTO orders VALUES (1, %d, '%v') ON CONFLICT (shop, id) DO UPDATE SET status = excluded.status"
	switch id := random.IntN(50); random.IntN(5) {
	case 0:
		return fmt.Sprintf("BEGIN; SET CONSTRAINTS ALL IMMEDIATE; "+upsert+"; SELECT pg_sleep(0.02); ROLLBACK", id, "rolled back")
	case 1:
		return fmt.Sprint("DELETE FROM orders WHERE id = ", id)
	default:
		return fmt.Sprintf(upsert, id, random.Uint32())
	}
}
