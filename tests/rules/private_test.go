package rules

import (
	"strings"
	"testing"
)

// privatePackage declares the unexported fields of nats-server that hawser uses, counts them and checks them at startup.
const privatePackage = "cluster/fabric/embedded/private"

// TestPrivateFieldsHaveOneRoute keeps the fabric, which alone may import nats-server, from bypassing privatePackage.
func TestPrivateFieldsHaveOneRoute(t *testing.T) {
	for _, f := range sourceFiles(t) {
		isTheRoute := f.path == privatePackage+"/access.go" || f.path == privatePackage+"/check.go"
		if f.test || !within(f.dir, "cluster/fabric") || isTheRoute {
			continue
		}
		f.visitUses(func(pkg, name string) {
			if pkg == "unsafe" || pkg == "reflect" && name != "DeepEqual" {
				t.Errorf("%s uses %s.%s; only %s may reach unexported fields", f.path, pkg, name, privatePackage)
			}
		})
	}
}

// The linker does not check the signature of a linked function, so a change in a library could corrupt memory.
func TestOnlyTheSimulatorLinksPrivateSymbols(t *testing.T) {
	for _, f := range sourceFiles(t) {
		for _, group := range f.syntax.Comments {
			for _, comment := range group.List {
				if strings.HasPrefix(comment.Text, "//go:linkname") && !within(f.dir, "sim") {
					t.Errorf("%s has the directive %s, which only the simulator may use", f.path, comment.Text)
				}
			}
		}
	}
}
