package rules

import (
	"go/ast"
	"go/token"
	"maps"
	"regexp"
	"slices"
	"testing"
)

// TestAdminMessagesNameNoFlags verifies that the errors and warnings of the admin API make sense to a caller who has
// no command line. To tell the user of a command about its flag, see remote.WithFlags.
func TestAdminMessagesNameNoFlags(t *testing.T) {
	// These packages return messages through the API, or import its types.
	serves := map[string]bool{"edge/protocols/pusher/pushernode": true}
	for _, f := range sourceFiles(t) {
		usesAPI := slices.Contains(slices.Collect(maps.Values(f.imports)), "hawser/cluster/admin/api")
		isServer := within(f.dir, "cluster") || usesAPI && within(f.dir, "edge") && !f.test
		if isServer && !within(f.dir, "cluster/admin/adminclient", "edge/cmd", "edge/node/setup") {
			serves[f.dir] = true
		}
	}
	if !serves["edge/node/settings"] {
		t.Fatalf("got the packages %v, want those that implement the API", serves)
	}
	flagName := regexp.MustCompile(`\W--[a-z]`)
	for _, f := range sourceFiles(t) {
		if f.test || !serves[f.dir] {
			continue
		}
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			if text, ok := n.(*ast.BasicLit); ok && text.Kind == token.STRING && flagName.MatchString(text.Value) {
				t.Errorf("%s: %s names a flag; name the field or the parameter instead", f.path, text.Value)
			}
			return true
		})
	}
}
