package main

import (
	"os"
	"path"
	"regexp"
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
	for _, m := range regexp.MustCompile(`src: (\S+), .*type: tree`).FindAllStringSubmatch(string(contents), -1) {
		if !slices.ContainsFunc(files, func(f file) bool { return strings.HasPrefix(f.name, m[1]+"/") }) {
			t.Errorf("the packages need the directory %s, which the archive lacks", m[1])
		}
	}
}

func TestPackagedPagesLinkToPackagedFiles(t *testing.T) {
	files, err := (&build{root: "../.."}).files()
	if err != nil {
		t.Fatal(err)
	}
	bodies := map[string]string{}
	for _, f := range files {
		for dir := path.Dir(f.name); dir != "."; dir = path.Dir(dir) {
			bodies[dir] = ""
		}
		bodies[f.name] = string(f.body)
	}
	relativeLink := regexp.MustCompile(`\]\(([^)#:\s]+)(#[^)\s]*)?\)`)
	for name, body := range bodies {
		if path.Ext(name) != ".md" {
			continue
		}
		for _, m := range relativeLink.FindAllStringSubmatch(body, -1) {
			if _, exists := bodies[path.Join(path.Dir(name), m[1])]; !exists {
				t.Errorf("%s links to %s, which the archive lacks", name, m[1])
			}
		}
	}
	for page, want := range map[string]string{
		"deploy/manual/optional/simulator/README.md": "/sim/REFERENCE.md#invariants)",
		"sim/REFERENCE.md":                           "(`sim/check/doc.go` in the source code)",
	} {
		if !strings.Contains(bodies[page], want) {
			t.Errorf("%s lacks %q", page, want)
		}
	}
}
