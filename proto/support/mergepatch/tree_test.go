package mergepatch

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestSameTextAsTrees verifies the exact text of results. Nodes of different releases apply the
// same patches, and must agree on the size of each value.
func TestSameTextAsTrees(t *testing.T) {
	r := rand.New(rand.NewPCG(7396, 1))
	for range 3000 {
		target, apply := []byte(randomValue(r, 3)), Apply
		for range 4 {
			patch := []byte(randomValue(r, 3))
			got, err := apply(target, patch)
			if want := mergeTrees(target, patch); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("patch %s of %s: got %s, %v, want %s", patch, target, got, err, want)
			}
			target, apply = got, ApplyAgain
		}
	}
}

func TestAllocationsDoNotGrowWithTarget(t *testing.T) {
	var members []string
	for i := range 5000 {
		name, _ := json.Marshal(strings.Repeat("a", i%50) + string(rune('一'+i)))
		members = append(members, string(name)+`: {"x": 1, "y": 2}`)
	}
	target := []byte("{" + strings.Join(members, ", ") + "}")
	if n := testing.AllocsPerRun(3, func() { _, _ = Apply(target, []byte(`{"一":{"x":3}}`)) }); n > 100 {
		t.Errorf("got %v allocations for 5000 objects, want at most 100", n)
	}
}

// randomValue returns JSON with whitespace, escapes and repeated names.
func randomValue(r *rand.Rand, depth int) string {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	pad := func(text string) string { return pick("", "", " ", "\n\t") + text + pick("", "", " ", "\r\n") }
	var parts []string
	switch kind := r.IntN(4 + 3*depth); {
	case depth == 0 || kind < 2:
		return pad(pick("null", "null", "true", "-1.50e+3", "0", `""`, `"{"`, `"\\"`, `"}\",["`, `"é"`))
	case kind == 2:
		for range r.IntN(3) {
			parts = append(parts, randomValue(r, depth-1))
		}
		return pad("[" + pad(strings.Join(parts, ",")) + "]")
	}
	for range r.IntN(5) {
		name := pick(`"a"`, `"\u0061"`, `"b"`, `"c"`, `"d"`, `"e"`, `""`, `"{"`, `"\""`, `"\ud800"`, `"\ufffd"`)
		parts = append(parts, pad(name)+":"+randomValue(r, depth-1))
	}
	return pad("{" + pad(strings.Join(parts, ",")) + "}")
}

// A tree is a JSON value that has been parsed with encoding/json.
type tree struct {
	quoted, name string
	text         string // empty for an object
	members      []*tree
}

// mergeTrees is the reference for Apply. Its arguments must be valid.
func mergeTrees(target, patch []byte) []byte {
	result := parseTree(target)
	result.merge(parseTree(patch))
	return []byte(result.String())
}

func parseTree(data []byte) *tree {
	if !IsObject(data) {
		return &tree{text: string(bytes.Trim(data, whitespace))}
	}
	t, d := new(tree), json.NewDecoder(bytes.NewReader(data))
	for _, _ = d.Token(); d.More(); {
		start := d.InputOffset()
		name, _ := d.Token()
		m := t.findOrAdd(name.(string), string(bytes.Trim(data[start:d.InputOffset()], whitespace+",")))
		var raw json.RawMessage
		_ = d.Decode(&raw)
		parsed := parseTree(raw)
		m.text, m.members = parsed.text, parsed.members
	}
	return t
}

func (t *tree) findOrAdd(name, quoted string) *tree {
	if i := slices.IndexFunc(t.members, func(m *tree) bool { return m.name == name }); i >= 0 {
		return t.members[i]
	}
	t.members = append(t.members, &tree{name: name, quoted: quoted})
	return t.members[len(t.members)-1]
}

func (t *tree) merge(patch *tree) {
	if t.text = patch.text; t.text != "" {
		t.members = nil
	}
	for _, p := range patch.members {
		if p.text == "null" {
			t.members = slices.DeleteFunc(t.members, func(m *tree) bool { return m.name == p.name })
		} else {
			t.findOrAdd(p.name, p.quoted).merge(p)
		}
	}
}

func (t *tree) String() string {
	if t.text != "" {
		return t.text
	}
	var parts []string
	for _, m := range t.members {
		parts = append(parts, m.quoted+":"+m.String())
	}
	return "{" + strings.Join(parts, ",") + "}"
}
