package mutant

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// root is the module's, seen from this package.
const root = "../.."

// choice is the environment variable that names the mutant of a run.
const choice = "MUTANT"

// graft returns text, the file that the mutants are of, with a changed copy of
// each function that they change beside it. The original begins with a branch
// to the copy, which is taken when the mutant is chosen.
func graft(text []byte, all []mutant) ([]byte, error) {
	file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	branches := make(map[int]string) // by offset in text
	copies := new(bytes.Buffer)
	for _, m := range all {
		if n := bytes.Count(text, []byte(m.old)); n != 1 {
			return nil, fmt.Errorf("%s has %d times %q: want it exactly once", m.file, n, m.old)
		}
		at := bytes.Index(text, []byte(m.old))
		fn := enclosing(file, at, at+len(m.old))
		if fn == nil {
			return nil, fmt.Errorf("%s: %q is in no function", m.file, m.old)
		}
		name := fn.Name.Name + "Mutant" + strings.ReplaceAll(m.name, "-", "")
		branch, err := m.branch(fn, name)
		if err != nil {
			return nil, err
		}
		branches[offset(fn.Body.Lbrace)+1] += branch
		fmt.Fprintf(copies, "\n%s%s%s%s%s\n", text[offset(fn.Pos()):offset(fn.Name.Pos())], name,
			text[offset(fn.Name.End()):at], m.new, text[at+len(m.old):offset(fn.End())])
	}
	grafted, last := new(bytes.Buffer), 0
	for _, at := range slices.Sorted(maps.Keys(branches)) {
		grafted.Write(text[last:at])
		grafted.WriteString(branches[at])
		last = at
	}
	grafted.Write(text[last:])
	grafted.Write(copies.Bytes())
	return grafted.Bytes(), nil
}

// offset is a position in a set of one file.
func offset(p token.Pos) int { return int(p) - 1 }

// enclosing is the function whose body has the text, or nil.
func enclosing(file *ast.File, from, to int) *ast.FuncDecl {
	for _, d := range file.Decls {
		fn, ok := d.(*ast.FuncDecl)
		if ok && fn.Body != nil && offset(fn.Body.Lbrace) < from && to <= offset(fn.End()) {
			return fn
		}
	}
	return nil
}

// branch calls the copy with what fn was called with.
func (m *mutant) branch(fn *ast.FuncDecl, name string) (string, error) {
	var arguments []string
	for _, field := range fn.Type.Params.List {
		for _, n := range field.Names {
			arguments = append(arguments, n.Name)
		}
		if len(field.Names) == 0 || slices.Contains(arguments, "_") {
			return "", fmt.Errorf("%s: %s has a parameter without a name: a mutant cannot be called with it",
				m.file, fn.Name.Name)
		}
	}
	call := name + "(" + strings.Join(arguments, ", ") + ")"
	if fn.Recv != nil {
		call = fn.Recv.List[0].Names[0].Name + "." + call
	}
	if fn.Type.Results == nil {
		return fmt.Sprintf(" if chosenMutant == %q { %s; return };", m.name, call), nil
	}
	return fmt.Sprintf(" if chosenMutant == %q { return %s };", m.name, call), nil
}

// graftAll returns the files that a program with all mutants is built of, by
// their place in the module.
func graftAll() (map[string][]byte, error) {
	byFile := make(map[string][]mutant)
	for _, m := range mutants {
		byFile[m.file] = append(byFile[m.file], m)
	}
	files := make(map[string][]byte)
	for name, all := range byFile {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err == nil {
			text, err = graft(text, all)
		}
		if err != nil {
			return nil, err
		}
		files[name] = text
		syntax, err := parser.ParseFile(token.NewFileSet(), name, text, parser.PackageClauseOnly)
		if err != nil {
			return nil, err
		}
		files[path.Join(path.Dir(name), "chosen_mutant.go")] = fmt.Appendf(nil,
			"package %s\n\nimport \"os\"\n\nvar chosenMutant = os.Getenv(%q)\n", syntax.Name.Name, choice)
	}
	return files, nil
}
