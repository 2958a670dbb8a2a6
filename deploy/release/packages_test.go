package main

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestPackagesHaveTheArchivesFiles(t *testing.T) {
	files, err := (&build{root: "../.."}).files()
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(files, func(f file) bool { return f.name == ".github/SECURITY.md" }) {
		t.Error("the archive lacks the security policy, to which its README links")
	}
	contents, err := os.ReadFile("../packages/nfpm.yml")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if top, _, _ := strings.Cut(f.name, "/"); !strings.Contains(string(contents), "{src: "+top+",") {
			t.Errorf("the packages lack %s", f.name)
		}
	}
}
