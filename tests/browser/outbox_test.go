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

	"github.com/jackc/pgx/v5"

	"hawser/proto/support/ticks"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// watchTwoShops keeps the whole rows of two shops, and records the publications that must never arrive.
const watchTwoShops = `
Object.assign(window, { client: hw, changes: 0, faults: [], shops: {} });
for (const shop of [1, 2]) watchOrders(shop, (orders) => (shops[shop] = orders));
hw.subscribe("orders:1", ({ order }) => {
  changes++;
  if (order?.status === "rolled back") faults.push(JSON.stringify(order));
}, { recover() {} });`

// TestDatabaseRecipe runs the database-page recipe for two shops with eight writers, while the node and the
// database crash. At the end, a page stays offline for longer than history reaches.
func TestDatabaseRecipe(t *testing.T) {
	t.Parallel()
	newBrowser(t) // skips the test if there is no browser
	const recipe = "database-page"
	db := harness.StartPostgres(t)
	db.Run(t, recipeBlock(t, recipe, "orders.sql"))
	snapshot := func(shop string) string {
		return db.Text(t,
			"SELECT coalesce(jsonb_agg(data ORDER BY data->'id'), '[]') FROM page_orders WHERE shop = $1::text::int",
			shop)
	}
	pages := http.NewServeMux()
	pages.Handle("/", recipeSite(t, recipeBlock(t, recipe, "page.js")+watchTwoShops, "orders:*"))
	pages.HandleFunc("/orders/{shop}", func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, snapshot(r.PathValue("shop")))
	})
	site := httptest.NewServer(pages)
	t.Cleanup(site.Close)
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes: 1,
		// A slow reconnect must not cause a gap.
		Config: strings.Replace(recipeConfig(t, recipe), "history_messages: 1000", "history_messages: 5000", 1),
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
		ann.evaluate("changes", &first)
		testkit.Within(t, 3*testkit.Patience, "the page receives more changes", func() bool {
			ann.evaluate("changes", &last)
			return last > first+20
		})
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
	wantEqual := func(tab *Tab) {
		t.Helper()
		want := fmt.Sprintf("JSON.stringify({ 1: %s, 2: %s })", snapshot("1"), snapshot("2"))
		var isEqual bool
		if !testkit.Poll(func() bool { tab.evaluate("JSON.stringify(shops) === "+want, &isEqual); return isEqual }) {
			var got string
			tab.evaluate("JSON.stringify([client.state, shops])", &got)
			t.Errorf("%s shows %s, want %s", tab.name, got, want)
		}
	}
	for _, tab := range []*Tab{ann, bob} {
		wantEqual(tab)
		var faults string
		tab.evaluate("faults.join()", &faults)
		if faults != "" {
			t.Errorf("%s has received changes that were rolled back: %s", tab.name, faults)
		}
	}

	// The changes during this outage are gone when the pages return, as they would be after a month.
	c.Crash(c.Nodes...)
	db.Run(t, "UPDATE orders SET status = 'archived'; DELETE FROM hawser.outbox")
	for _, shop := range []string{"1", "2"} {
		db.Run(t,
			`SELECT hawser.enqueue('purge', jsonb_build_object('tenant', 'demo', 'channel', 'orders:' || $1::text))`,
			shop)
	}
	n := c.Nodes[0]
	edge := n.Edge
	n.Edge = harness.FreeAddresses(t, 1)[0] // the pages must not find the node before the purge
	c.Start(n)
	db.AwaitEmpty(t)
	c.Crash(n)
	n.Edge = edge
	c.Start(n)
	for _, tab := range []*Tab{ann, bob} {
		wantEqual(tab)
		tab.CheckProblems(networkProblem)
	}
}

// changeOrder returns a transaction. Some of them move an order to the other shop, which fails if its ID is
// taken there.
func changeOrder(random *rand.Rand) string {
	const upsert = "INSERT INTO orders VALUES (%d, %d, '%v', 'Ann', 19.9) ON CONFLICT (shop, " +
		"id) DO UPDATE SET status = excluded.status"
	switch shop, id := 1+random.IntN(2), random.IntN(50); random.IntN(6) {
	case 0:
		return fmt.Sprintf("BEGIN; "+upsert+"; SELECT pg_sleep(0.02); ROLLBACK", shop, id, "rolled back")
	case 1:
		return fmt.Sprint("DELETE FROM orders WHERE id = ", id)
	case 2:
		return fmt.Sprint("UPDATE orders SET shop = 3 - shop WHERE id = ", id)
	default:
		return fmt.Sprintf(upsert, shop, id, random.Uint32())
	}
}

// TestDatabaseRecipeAddsNoConflict interleaves two serializable transactions that write to two shops in
// opposite order. They share no row, so neither may wait or fail, even for a role that cannot use the outbox.
func TestDatabaseRecipeAddsNoConflict(t *testing.T) {
	t.Parallel()
	db := harness.StartPostgres(t)
	db.Run(t, recipeBlock(t, "database-page", "orders.sql")+"CREATE ROLE writer; GRANT INSERT ON orders TO writer;")
	db.Run(t, "ALTER TABLE orders RENAME customer_name TO buyer") // a migration must not break the trigger
	sessions := []*pgx.Conn{db.Connect(t), db.Connect(t)}
	const begin = "BEGIN ISOLATION LEVEL SERIALIZABLE; SET LOCAL ROLE writer; SET LOCAL lock_timeout = '1s'; " +
		"SET CONSTRAINTS ALL IMMEDIATE"
	for i, sql := range []string{
		begin, begin,
		"INSERT INTO orders VALUES (1, 1, 'new')", "INSERT INTO orders VALUES (2, 2, 'new')",
		"INSERT INTO orders VALUES (2, 1, 'new')", "INSERT INTO orders VALUES (1, 2, 'new')",
		"COMMIT", "COMMIT",
	} {
		if _, err := sessions[i%2].Exec(t.Context(), sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	if got := db.Text(t, "SELECT count(*)::text FROM hawser.outbox"); got != "4" {
		t.Errorf("got %s rows in the outbox, want 4", got)
	}
}

// TestDatabaseRecipeAllowsMigrations changes columns in a session that has cached the plans of the trigger.
func TestDatabaseRecipeAllowsMigrations(t *testing.T) {
	t.Parallel()
	db := harness.StartPostgres(t)
	db.Run(t, recipeBlock(t, "database-page", "orders.sql"))
	db.Run(t, `
		INSERT INTO orders VALUES (1, 1, 'new', 'Ann', 19.9);
		UPDATE orders SET id = 2;
		ALTER TABLE orders ALTER id TYPE bigint, ALTER total TYPE numeric(12, 3), DROP customer_name;
		UPDATE orders SET id = 5000000000`)
	const want = `{"id": 5000000000, "total": "19.900", "status": "new", "customerName": null}`
	if got := db.Text(t, "SELECT data::text FROM page_orders"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
