package mutant

import (
	"errors"
	"regexp"
	"strings"
)

const designFile = "../DESIGN.md"

// block is the table in the document.
var block = regexp.MustCompile(`(?s)(<!-- mutants[^\n]*-->\n\n)(.*?)(\n<!-- end -->)`)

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
