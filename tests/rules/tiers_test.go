package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"
)

// mainJob is the only package of the plain tier that builds and starts programs.
const mainJob = "tests/cluster"

const testkitPath = module + "/tests/testkit"

// buildConstraint returns the expression in the //go:build line of f, or "" if there is none.
func (f *sourceFile) buildConstraint() string {
	for _, group := range f.syntax.Comments {
		for _, c := range group.List {
			if expression, ok := strings.CutPrefix(c.Text, "//go:build "); ok && c.Pos() < f.syntax.Package {
				return expression
			}
		}
	}
	return ""
}

// slow reports whether f is compiled only with the build tag slow.
func (f *sourceFile) slow() bool { return strings.HasPrefix(f.buildConstraint()+" && ", "slow && ") }

func testFilesByPackage(files []*sourceFile) map[string][]*sourceFile {
	packages := map[string][]*sourceFile{}
	for _, f := range files {
		if f.test {
			packages[f.dir] = append(packages[f.dir], f)
		}
	}
	return packages
}

// plainTestFiles returns the test files that go test ./... compiles.
func plainTestFiles(t *testing.T) []*sourceFile {
	return slices.DeleteFunc(slices.Clone(sourceFiles(t)), func(f *sourceFile) bool { return !f.test || f.slow() })
}

func TestSlowFilesAreTagged(t *testing.T) {
	for _, f := range plainTestFiles(t) {
		if strings.Contains(f.path, "_slow_") {
			t.Errorf("%s must start with //go:build slow", f.path)
		}
	}
}

func TestPlainTierUsesFixedSeeds(t *testing.T) {
	for _, f := range plainTestFiles(t) {
		f.visitUses(func(pkg, name string) {
			if within(pkg, "math/rand") && !slices.Contains(generatorNames, name) {
				t.Errorf("%s uses the global generator through rand.%s; use testkit.Random", f.path, name)
			}
		})
	}
}

// TestPlainTierIsIndependent rejects what makes a test depend on the machine.
// Benchmarks are exempt, because go test does not run them by default.
func TestPlainTierIsIndependent(t *testing.T) {
	packages := testFilesByPackage(plainTestFiles(t))
	for _, f := range plainTestFiles(t) {
		for name, function := range f.functions {
			if !isTest(name) {
				continue
			}
			for _, reason := range dependencesOf(function, f, packages[f.dir]) {
				t.Errorf("%s: %s %s; change it, or move it to a file with the build tag slow", f.path, name, reason)
			}
		}
	}
}

func isTest(name string) bool {
	hasPrefix := strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz")
	return hasPrefix && name != "TestMain"
}

func TestDependencesOf(t *testing.T) {
	const head = `package p
import ("os/exec"; "runtime"; "time"; "hawser/tests/testkit")
func run() { exec.Command("sh") }
`
	for body, want := range map[string]string{
		`run()`:                                 "starts another program",
		`runtime.ReadMemStats(nil)`:             "measures the heap",
		`testkit.Stays()`:                       "calls testkit.Stays in real time",
		`if took := time.Since(x); took > 1 {}`: "has an upper limit in real time",
		`if time.Since(x) < 1 {}`:               "",
		`testkit.Bubble(t, func() { if time.Since(x) > 1 {} })`: "",
	} {
		syntax, err := parser.ParseFile(token.NewFileSet(), "", head+"func TestA() {"+body+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		f := newSourceFile("p/p_test.go", syntax)
		if got := strings.Join(dependencesOf(f.functions["TestA"], f, []*sourceFile{f}), ", "); got != want {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
}

// dependencesOf returns the reasons why a test does not belong to the plain tier. The files are
// those of its package.
func dependencesOf(test *ast.FuncDecl, in *sourceFile, files []*sourceFile) []string {
	var always, inRealTime []string
	virtual := false
	visitCalled(test, in, files, func(f *sourceFile, function *ast.FuncDecl) {
		if limitsElapsedTime(function) {
			inRealTime = append(inRealTime, "has an upper limit in real time")
		}
		f.visitUsesIn(function, func(pkg, name string) {
			buildsProgram := pkg == testkitPath && name == "Program"
			startsFixture := pkg == module+"/tests/harness" && strings.HasPrefix(name, "Start")
			startsProgram := pkg == "os/exec" || buildsProgram || startsFixture
			switch {
			case pkg == testkitPath && name == "Bubble":
				virtual = true
			case pkg == testkitPath && name == "Stays":
				inRealTime = append(inRealTime, "calls testkit.Stays in real time")
			case startsProgram && f.dir != mainJob:
				always = append(always, "starts another program")
			case pkg == "runtime" && name == "ReadMemStats", pkg == "runtime/metrics":
				always = append(always, "measures the heap")
			}
		})
	})
	if !virtual {
		always = append(always, inRealTime...)
	}
	slices.Sort(always)
	return slices.Compact(always)
}

// visitCalled visits start and each function of the package's tests that it calls by name, directly
// or indirectly. It does not follow methods, because that would need type information.
func visitCalled(start *ast.FuncDecl, in *sourceFile, files []*sourceFile, visit func(*sourceFile, *ast.FuncDecl)) {
	seen := map[string]bool{start.Name.Name: true}
	var follow func(*sourceFile, *ast.FuncDecl)
	follow = func(f *sourceFile, function *ast.FuncDecl) {
		visit(f, function)
		ast.Inspect(function, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			if name, ok := call.Fun.(*ast.Ident); ok && !seen[name.Name] {
				seen[name.Name] = true
				for _, other := range files {
					if called := other.functions[name.Name]; called != nil {
						follow(other, called)
					}
				}
			}
			return true
		})
	}
	follow(in, start)
}

// limitsElapsedTime recognizes "if time.Since(x) > limit" and "if took := time.Since(x); took > limit".
func limitsElapsedTime(function *ast.FuncDecl) (found bool) {
	elapsed := map[string]bool{} // names of variables
	isElapsed := func(e ast.Expr) bool {
		if call, ok := e.(*ast.CallExpr); ok {
			method, ok := call.Fun.(*ast.SelectorExpr)
			return ok && method.Sel.Name == "Since"
		}
		name, ok := e.(*ast.Ident)
		return ok && elapsed[name.Name]
	}
	ast.Inspect(function, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			if name, ok := n.Lhs[0].(*ast.Ident); ok && isElapsed(n.Rhs[0]) {
				elapsed[name.Name] = true
			}
		case *ast.BinaryExpr:
			if n.Op == token.GTR || n.Op == token.GEQ {
				found = found || isElapsed(n.X)
			}
		}
		return true
	})
	return found
}
