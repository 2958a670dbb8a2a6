package private

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/scanner"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

// An upstream describes the source of package server.
type upstream struct {
	version string
	hashes  map[string]string // of each function, constant and variable, by names such as getHash and raft.run
}

var versionConstant = regexp.MustCompile(`\bVERSION\s*=\s*"([^"]+)"`)

// findModule returns the directory of the nats-server that the test was built with.
func findModule() string {
	entry := reflect.ValueOf(server.NewServer).Pointer()
	file, _ := runtime.FuncForPC(entry).FileLine(entry)
	dir := filepath.Dir(filepath.Dir(file))
	if filepath.IsAbs(dir) {
		return dir
	}
	// With -trimpath, the path is relative to the module cache.
	firstPath, _, _ := strings.Cut(build.Default.GOPATH, string(filepath.ListSeparator))
	return filepath.Join(cmp.Or(os.Getenv("GOMODCACHE"), filepath.Join(firstPath, "pkg", "mod")), dir)
}

func parseUpstream(t *testing.T, moduleDir string) upstream {
	t.Helper()
	dir := filepath.Join(moduleDir, "server")
	constants, err := os.ReadFile(filepath.Join(dir, "const.go"))
	if err != nil {
		t.Fatalf("cannot find the source of nats-server; set GOMODCACHE, or name its directory with -nats: %v", err)
	}
	version := versionConstant.FindSubmatch(constants)
	if version == nil {
		t.Fatalf("const.go in %s does not declare VERSION", dir)
	}
	source := upstream{version: string(version[1]), hashes: map[string]string{}}
	if err := hashPackage(dir, source.hashes); err != nil {
		t.Fatal(err)
	}
	return source
}

// hashPackage adds the declarations of a package to hashes, without those of its tests.
func hashPackage(dir string, hashes map[string]string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != ".go" || strings.HasSuffix(entry.Name(), "_test.go") {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err == nil {
			err = hashDeclarations(string(text), hashes)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", entry.Name(), err)
		}
	}
	return nil
}

// hashDeclarations adds the declarations of one file to hashes. If several platforms declare a name, its hash covers all.
func hashDeclarations(text string, hashes map[string]string) error {
	file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	add := func(name string, n ast.Node) {
		code := normalize(text[n.Pos()-file.FileStart : n.End()-file.FileStart])
		sum := sha256.Sum256([]byte(hashes[name] + code))
		hashes[name] = fmt.Sprintf("%x", sum[:8])
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			add(qualifiedName(n), n)
			return false
		case *ast.ValueSpec:
			for _, name := range n.Names {
				add(name.Name, n)
			}
			return false
		}
		return true
	})
	return nil
}

func qualifiedName(function *ast.FuncDecl) string {
	if function.Recv == nil {
		return function.Name.Name
	}
	receiver, _, _ := strings.Cut(types.ExprString(function.Recv.List[0].Type), "[") // without type parameters
	return strings.TrimPrefix(receiver, "*") + "." + function.Name.Name
}

// normalize returns the tokens of the code, without comments and without the separators that depend on line breaks.
func normalize(code string) string {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(code)), []byte(code), nil, 0)
	var tokens []string
	for {
		_, kind, literal := s.Scan()
		if kind == token.EOF {
			return strings.Join(tokens, " ")
		}
		closesList := kind == token.RPAREN || kind == token.RBRACE || kind == token.RBRACK
		if closesList && tokens[len(tokens)-1] == "," {
			tokens = tokens[:len(tokens)-1]
		}
		if kind != token.SEMICOLON {
			tokens = append(tokens, cmp.Or(literal, kind.String()))
		}
	}
}
