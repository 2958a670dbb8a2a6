package metrics_test

import (
	"bytes"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write help.txt")

// TestHelp verifies that help.txt has the comments of all fields that declare a metric.
func TestHelp(t *testing.T) {
	texts := map[string]string{}
	for _, root := range []string{"actors", "cluster", "edge"} {
		err := filepath.WalkDir("../../../"+root, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Name() == "node_modules" {
				return fs.SkipDir
			}
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			return readHelp(path, texts)
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	var want strings.Builder
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		fmt.Fprintln(&want, name, texts[name])
	}
	update(t, "help.txt", want.String())
}

func readHelp(path string, texts map[string]string) error {
	source, err := os.ReadFile(path)
	if err != nil || !bytes.Contains(source, []byte(`metric:"`)) {
		return err
	}
	file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.ParseComments)
	if err != nil {
		return err
	}
	for node := range ast.Preorder(file) {
		if f, ok := node.(*ast.Field); ok && f.Tag != nil {
			name := reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("metric")
			if name != "" && name != "*" && texts[name] == "" {
				texts[name] = strings.Join(strings.Fields(f.Doc.Text()), " ")
			}
		}
	}
	return nil
}

// update verifies the contents of a generated file, or rewrites it if the flag is set.
func update(t *testing.T, file, want string) {
	t.Helper()
	switch text, err := os.ReadFile(file); {
	case err == nil && string(text) == want:
	case *rewrite:
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s does not match the code: run go test ./edge/observe/metrics -rewrite", file)
	}
}
