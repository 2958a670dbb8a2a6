package mutant

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
)

const designFile = "../DESIGN.md"

// block is the table in the document.
var block = regexp.MustCompile(`(?s)(<!-- mutants[^\n]*-->\n\n)(.*?)(\n<!-- end -->)`)

const tableHead = "| Mutant | Bug | Detected by | Failed checks | Seeds |\n|---|---|---|---|---:|\n"

// readTable returns the rows by mutant.
func readTable(document string) (map[string]string, error) {
	found := block.FindStringSubmatch(document)
	if found == nil {
		return nil, errors.New(designFile + " has no table of mutants")
	}
	rows := make(map[string]string)
	for line := range strings.Lines(found[2]) {
		if name, _, ok := strings.Cut(strings.TrimPrefix(line, "| `"), "` |"); ok {
			rows[name] = strings.TrimSpace(line)
		}
	}
	return rows, nil
}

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
