package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// rest returns the packages that have an incomplete test, in the given order, and a pattern that
// matches the complete tests of those packages. The pattern applies to all packages, so it omits
// a name if any package has an incomplete test with that name.
func rest(declared []declaration, complete []string) (skip string, packages []string) {
	done := map[string]bool{}
	for _, id := range complete {
		done[id] = true
	}
	skippable := map[string]bool{}
	for _, d := range declared {
		if !slices.ContainsFunc(d.tests, func(name string) bool { return !done[testID(d.pkg, name)] }) {
			continue
		}
		packages = append(packages, d.pkg)
		for _, name := range d.tests {
			before, seen := skippable[name]
			skippable[name] = done[testID(d.pkg, name)] && (before || !seen)
		}
	}
	maps.DeleteFunc(skippable, func(_ string, skip bool) bool { return !skip })
	return "^(" + strings.Join(slices.Sorted(maps.Keys(skippable)), "|") + ")$", packages
}

// declaration lists the functions of a package that go test runs.
type declaration struct {
	pkg   string
	tests []string
}

func declaredTests(packages []string) (all []declaration, err error) {
	list := exec.Command("go", append([]string{"list", "-json=ImportPath,Dir,TestGoFiles,XTestGoFiles"}, packages...)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	for listed := json.NewDecoder(bytes.NewReader(out)); listed.More(); {
		var p struct {
			ImportPath, Dir           string
			TestGoFiles, XTestGoFiles []string
		}
		if err := listed.Decode(&p); err != nil {
			return nil, err
		}
		d := declaration{pkg: p.ImportPath}
		for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
			file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.ParseComments|parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			d.tests = append(d.tests, testsIn(file)...)
		}
		all = append(all, d)
	}
	return all, nil
}

// testsIn returns the tests, the fuzz targets and the examples with output in a file.
func testsIn(file *ast.File) (names []string) {
	for _, d := range file.Decls {
		if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil {
			if name := f.Name.Name; name != "TestMain" && (strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz")) {
				names = append(names, name)
			}
		}
	}
	for _, e := range doc.Examples(file) {
		if e.Output != "" || e.EmptyOutput {
			names = append(names, "Example"+e.Name)
		}
	}
	return names
}
