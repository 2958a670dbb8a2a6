package scenario

import (
	"fmt"
	"slices"
	"strings"
)

// Reference returns Markdown tables of the statements, verbs and client kinds. A test
// verifies that the copy in deploy/manual/operate/simulator.md is up to date.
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

// appendArgDocs appends a description of each argument to doc.
func appendArgDocs(doc string, args []Arg) string {
	for _, a := range args {
		form := a.Name
		if a.Kind != Flag {
			form += "=" + a.Default
		}
		doc += fmt.Sprintf(" `%s`: %s", form, a.Doc)
		if a.Kind == Word && len(a.Words) <= len(allTiers)+1 {
			doc += " (" + strings.Join(a.Words, ", ") + ")"
		}
		doc += "."
	}
	return doc
}

// describeTarget returns the verb's target type, followed by "`for`" if the verb accepts a
// duration.
func (v *Verb) describeTarget() string {
	scope := map[Scope]string{Nothing: "", NewNode: "", Nodes: "nodes", Clients: "clients", Neighbour: "two sides"}[v.Scope]
	if v.Lasts {
		return strings.TrimPrefix(scope+", `for`", ", ")
	}
	return scope
}

// formatFaultIDs lists the verb's fault IDs. Each alternative ID is followed by the syntax
// that selects it, in parentheses.
func (v *Verb) formatFaultIDs() string {
	codes := []string{v.Code}
	for syntax, code := range v.Codes {
		codes = append(codes, fmt.Sprintf("%s (`%s`)", code, syntax))
	}
	slices.Sort(codes[1:])
	return strings.Join(codes, ", ")
}
