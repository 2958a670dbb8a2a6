package scenario

import (
	"fmt"
	"slices"
	"strings"
)

// Reference returns Markdown tables of the statements, verbs and client kinds. A test
// verifies that the copy in sim/REFERENCE.md is up to date.
func Reference() string {
	var b strings.Builder
	b.WriteString("| Statement | Description |\n|---|---|\n")
	for _, s := range statements {
		fmt.Fprintf(&b, "| `%s` | %s |\n", s.form, appendArgDocs(s.doc, s.args))
	}
	b.WriteString("\n| Verb | Target | Tiers | Fault ID | Description |\n|---|---|---|---|---|\n")
	for _, v := range Verbs {
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", v.Name, v.describeTarget(), strings.Join(toStrings(v.Tiers), " "), v.formatFaultIDs(), appendArgDocs(v.Doc, v.Args))
	}
	b.WriteString("\n| Client kind | Tiers | Fault ID | Behavior |\n|---|---|---|---|\n")
	for _, k := range Kinds {
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", k.Name, strings.Join(toStrings(k.Tiers), " "), k.Code, k.Doc)
	}
	return b.String()
}

// appendArgDocs appends a sentence about each argument to doc. The sentence includes the
// argument's default value, if it has one.
func appendArgDocs(doc string, args []Arg) string {
	for _, a := range args {
		switch {
		case a.Kind == Flag:
			doc += fmt.Sprintf(" The `%s` flag %s.", a.Name, a.Doc)
		case a.Default == "":
			doc += fmt.Sprintf(" `%s` %s.", a.Name, a.Doc)
		default:
			doc += fmt.Sprintf(" `%s` (default `%s`) %s.", a.Name, a.Default, a.Doc)
		}
		if a.Kind == Word && len(a.Words) <= maxListedWords {
			last := len(a.Words) - 1
			doc += fmt.Sprintf(" It must be `%s` or `%s`.", strings.Join(a.Words[:last], "`, `"), a.Words[last])
		}
	}
	return doc
}

// maxListedWords is the largest number of allowed values that appendArgDocs lists for one
// argument. There are more client kinds than this, so they have their own table.
const maxListedWords = 4

// describeTarget returns the verb's target type, followed by "`for`" if the verb accepts a
// duration.
func (v *Verb) describeTarget() string {
	scope := map[Scope]string{Nothing: "", NewNode: "", Nodes: "nodes", Clients: "clients", Neighbour: "two sides", OneRegion: "region"}[v.Scope]
	if v.Lasts {
		return strings.TrimPrefix(scope+", `for`", ", ")
	}
	return scope
}

// formatFaultIDs lists the fault IDs that the verb can produce. Each ID other than the
// default is followed, in parentheses, by the scenario syntax that selects that ID.
func (v *Verb) formatFaultIDs() string {
	codes := []string{v.Code}
	for syntax, code := range v.Codes {
		codes = append(codes, fmt.Sprintf("%s (`%s`)", code, syntax))
	}
	slices.Sort(codes[1:])
	return strings.Join(codes, ", ")
}
