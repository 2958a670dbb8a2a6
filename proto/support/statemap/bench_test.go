package statemap

import (
	"fmt"
	"strings"
	"testing"
)

// BenchmarkUpdate measures how long the writing node takes to validate, plan and apply an update
// that moves one shape in a document. It excludes decoding and storing, which favors a set.
func BenchmarkUpdate(b *testing.B) {
	for _, kb := range []int{7, 71, 727} {
		var shapes []string
		for size := 0; size < kb*1000; size += len(shapes[len(shapes)-1]) + 1 {
			shapes = append(shapes, fmt.Sprintf(`"shape-%d":{"x":%d,"y":20,"width":100,"height":50,"color":"#336699"}`, len(shapes), size%997))
		}
		replace, move := set("doc", "{"+strings.Join(shapes, ",")+"}"), patch("doc", `{"shape-50":{"x":7}}`)
		run := func(name string, reset bool, o *op) {
			b.Run(fmt.Sprintf("%dKB/%s", kb, name), func(b *testing.B) {
				m := New(nil)
				store := func(o *op) {
					p := m.Plan(Options{MaxBytes: MaxBytes})
					if err := p.Add(updateOf(o), Writer{}); err != nil {
						b.Fatal(err)
					}
					m.Apply(m.Version()+1, p.Changes())
				}
				store(replace)
				for b.Loop() {
					if reset {
						store(replace) // takes almost no time without validation
					}
					if err := Validate(updateOf(o)); err != nil {
						b.Fatal(err)
					}
					store(o)
				}
			})
		}
		run("set", false, replace)
		run("patch", false, move)
		run("first-patch", true, move)
	}
}
