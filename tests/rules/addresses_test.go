package rules

import (
	"io/fs"
	"regexp"
	"strings"
	"testing"
)

// addressExists reports whether a page exists, and has the heading if the address names one.
func addressExists(t *testing.T, address string) bool {
	t.Helper()
	page, anchor, _ := strings.Cut(address, "#")
	if _, err := fs.Stat(repository, page); err != nil {
		return false
	}
	return anchor == "" || anchorsOf(readFile(t, page))[anchor]
}

var manualAddress = regexp.MustCompile(manualDir + `/[\w/-]+\.md(#[\w-]+)?`)

// TestManualAddressesInCode verifies that messages, comments and shipped files name current pages.
func TestManualAddressesInCode(t *testing.T) {
	for _, name := range filesWithExtension(t, ".go", ".yml", ".yaml", ".proto", ".ts", ".py", ".sh", ".service", ".txt") {
		if within(name, "tests") || strings.HasSuffix(name, "_test.go") {
			continue // tests also read the manuals of earlier releases
		}
		for _, address := range manualAddress.FindAllString(readFile(t, name), -1) {
			if !addressExists(t, address) {
				t.Errorf("%s names %s, which does not exist", name, address)
			}
		}
	}
}
