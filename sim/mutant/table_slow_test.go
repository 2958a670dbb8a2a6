//go:build slow

package mutant

import (
	"os"
	"strings"
	"testing"
)

const tableHead = "| Mutant | Bug | Detected by | Failed checks | Seeds |\n|---|---|---|---|---:|\n"

// writeRow replaces the row of one mutant, and leaves the others as they were
// measured.
func writeRow(t *testing.T, name, row string) {
	t.Helper()
	text, err := os.ReadFile(designFile)
	if err != nil {
		t.Fatal(err)
	}
	rows, err := readTable(string(text))
	if err != nil {
		t.Fatal(err)
	}
	rows[name] = row
	var table strings.Builder
	table.WriteString(tableHead)
	for _, m := range mutants {
		if rows[m.name] != "" {
			table.WriteString(rows[m.name] + "\n")
		}
	}
	after := block.ReplaceAllString(string(text), "${1}"+strings.ReplaceAll(table.String(), "$", "$$")+"${3}")
	if err := os.WriteFile(designFile, []byte(after), 0o644); err != nil {
		t.Fatal(err)
	}
}
