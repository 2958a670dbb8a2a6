package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"hawser/tests/testkit"
)

// module is the module path in go.mod.
const module = "hawser"

// repository gives access to the files by their path from the root. Reading them in the
// test process, instead of running go list, lets the test cache detect changes.
var repository = os.DirFS("../..")

// skippedDirs hold third-party files or build output.
var skippedDirs = []string{".git", "node_modules", "hawser-data"}

// listFiles returns the paths of all regular files in lexical order.
func listFiles() ([]string, error) {
	var names []string
	err := fs.WalkDir(repository, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains(skippedDirs, d.Name()):
			return fs.SkipDir
		case d.Type().IsRegular():
			names = append(names, name)
		}
		return nil
	})
	return names, err
}

// filesWithExtension returns the paths of the files that have one of the extensions.
func filesWithExtension(t *testing.T, extensions ...string) []string {
	t.Helper()
	names, err := listFiles()
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(extensions, path.Ext(name)) })
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := fs.ReadFile(repository, name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// sourceFile is a parsed Go file.
type sourceFile struct {
	path      string
	dir       string // the package's import path without the module
	test      bool
	syntax    *ast.File
	imports   map[string]string        // import paths by local name
	functions map[string]*ast.FuncDecl // by name, without methods
}

var parseAll = sync.OnceValues(func() ([]*sourceFile, error) {
	names, err := listFiles()
	if err != nil {
		return nil, err
	}
	var all []*sourceFile
	files := token.NewFileSet()
	for _, name := range names {
		if path.Ext(name) != ".go" || strings.Contains(name, "/testdata/") {
			continue
		}
		text, err := fs.ReadFile(repository, name)
		if err != nil {
			return nil, err
		}
		syntax, err := parser.ParseFile(files, name, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		all = append(all, newSourceFile(name, syntax))
	}
	return all, nil
})

func newSourceFile(name string, syntax *ast.File) *sourceFile {
	f := &sourceFile{
		path:      name,
		dir:       path.Dir(name),
		test:      strings.HasSuffix(name, "_test.go"),
		syntax:    syntax,
		imports:   importsOf(syntax),
		functions: map[string]*ast.FuncDecl{},
	}
	for _, declaration := range syntax.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok && function.Recv == nil {
			f.functions[function.Name.Name] = function
		}
	}
	return f
}

// sourceFiles returns all Go files outside testdata directories.
func sourceFiles(t *testing.T) []*sourceFile {
	t.Helper()
	if testkit.RaceEnabled {
		t.Skip("parsing the repository is slow with the race detector, and uses only one goroutine")
	}
	all, err := parseAll()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// importsOf maps the local names of a file's imports to their paths. An import without
// an explicit name is named after the last path element that is not a major version.
func importsOf(syntax *ast.File) map[string]string {
	m := make(map[string]string, len(syntax.Imports))
	for i, spec := range syntax.Imports {
		target, _ := strconv.Unquote(spec.Path.Value) // the parser has validated the literal
		name := path.Base(target)
		if len(name) > 1 && name[0] == 'v' && strings.Trim(name[1:], "0123456789") == "" {
			name = path.Base(path.Dir(target))
		}
		if spec.Name != nil {
			name = spec.Name.Name
		}
		if _, taken := m[name]; taken {
			name += strconv.Itoa(i) // for example, a second blank import
		}
		m[name] = target
	}
	return m
}

// within reports whether p is one of roots or is below one of them.
func within(p string, roots ...string) bool {
	return slices.ContainsFunc(roots, func(root string) bool { return p == root || strings.HasPrefix(p, root+"/") })
}

// visitUses calls visit for each qualified name in f, such as time.Now. It reports a go
// statement as the name "go" in the package "".
func (f *sourceFile) visitUses(visit func(pkg, name string)) { f.visitUsesIn(f.syntax, visit) }

// visitUsesIn is like visitUses for one part of f.
func (f *sourceFile) visitUsesIn(part ast.Node, visit func(pkg, name string)) {
	ast.Inspect(part, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			visit("", "go")
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && f.imports[x.Name] != "" {
				visit(f.imports[x.Name], n.Sel.Name)
			}
		}
		return true
	})
}
