package admin

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
)

const manualPage = "../../deploy/manual/reference/admin-api.md"

// TestManualTables checks that the route and error tables in the manual match the code.
// Run it with -rewrite to regenerate them.
func TestManualTables(t *testing.T) {
	page, err := os.ReadFile(manualPage)
	if err != nil {
		t.Fatal(err)
	}
	want := replaceTable(t, string(page), "routes", routeTable())
	want = replaceTable(t, want, "errors", errorTable())
	if *rewrite {
		if err := os.WriteFile(manualPage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(page) != want {
		t.Errorf("%s is stale: run this test with -rewrite", manualPage)
	}
}

// replaceTable replaces the text between the two markers of a generated table.
func replaceTable(t *testing.T, page, name, table string) string {
	t.Helper()
	begin, end := "<!-- begin generated "+name+" -->\n", "<!-- end generated "+name+" -->\n"
	before, rest, _ := strings.Cut(page, begin)
	_, after, ok := strings.Cut(rest, end)
	if !ok {
		t.Fatalf("%s has no markers for the %s table", manualPage, name)
	}
	return before + begin + "\n" + table + "\n" + end + after
}

func routeTable() string {
	var b strings.Builder
	b.WriteString("`/v1/openapi.json` describes each route in full.\n\n")
	b.WriteString("| Route | Role | Kind | Description |\n|---|---|---|---|\n")
	for _, o := range operationTable() {
		kind := map[place]string{here: "local", reading: "read", onLeader: "leader"}[o.place]
		if o.command {
			kind = "command"
		}
		if o.dry {
			kind += ", dry run"
		}
		// The OpenAPI document has the whole summary. A route without a role states its own credentials.
		summary := o.summary
		if first, _, ok := strings.Cut(summary, ". "); ok && o.role.String() != "none" {
			summary = first + "."
		}
		fmt.Fprintf(&b, "| `%s %s` | %s | %s | %s |\n", o.method, o.path, o.role, kind, summary)
	}
	return b.String()
}

func errorTable() string {
	var b strings.Builder
	b.WriteString("| Status | Reason | Temporary | Description |\n|---|---|---|---|\n")
	for _, r := range api.Reasons {
		temporary := "no"
		if r.Temporary {
			temporary = "yes"
		}
		fmt.Fprintf(&b, "| %d | `%s` | %s | %s |\n", r.Status, r.Reason, temporary, r.Sentence)
	}
	return b.String()
}
