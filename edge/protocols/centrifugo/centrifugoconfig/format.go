package centrifugoconfig

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// fields is a YAML mapping: a list of keys with their formatted values.
type fields [][2]string

// word is a value that needs no quotes.
type word string

// add appends a string, a list of strings, a word, a number or a bool, unless the value is empty or false.
func (f *fields) add(key string, value any) {
	text := fmt.Sprint(value)
	switch v := value.(type) {
	case string:
		text = strconv.Quote(v) // YAML has all of Go's escapes
	case []string:
		var quoted []string
		for _, item := range v {
			quoted = append(quoted, strconv.Quote(item))
		}
		text = "[" + strings.Join(quoted, ", ") + "]"
	}
	if text != `""` && text != "[]" && text != "false" {
		*f = append(*f, [2]string{key, text})
	}
}

func (f fields) has(key string) bool {
	return slices.ContainsFunc(f, func(pair [2]string) bool { return pair[0] == key })
}

func (f fields) join(separator string) string {
	var pairs []string
	for _, pair := range f {
		pairs = append(pairs, pair[0]+": "+pair[1])
	}
	return strings.Join(pairs, separator)
}

func (t *translation) format() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Translated according to the rules of Centrifugo %s.\n", t.path("6", "5"))
	for _, note := range t.Notes {
		fmt.Fprintf(&b, "# %s\n", note)
	}
	section := func(name string, f fields) {
		if len(f) > 0 {
			fmt.Fprintf(&b, "%s:\n  %s\n", name, f.join("\n  "))
		}
	}
	list := func(heading, layout, separator string, items []fields) {
		for i, item := range items {
			if i == 0 {
				b.WriteString(heading)
			}
			fmt.Fprintf(&b, layout, item.join(separator))
		}
	}
	var proxies []fields
	for _, p := range t.proxies {
		p.options.add("namespaces", p.namespaces)
		proxies = append(proxies, p.options)
	}
	t.centrifugo.add("force_push_join_leave", t.joinLeave)
	section("edge", t.edge)
	section("auth", t.auth)
	section("nats", t.nats)
	section("applications", t.applications)
	section("centrifugo", t.centrifugo)
	list("  proxies:\n", "    - %s\n", "\n      ", proxies)
	list("  namespaces:\n", "    - {%s}\n", ", ", t.namespaces)
	list("channels:\n  # With \"app\", a subscription token, the namespace or its proxy decides.\n", "  - {%s}\n",
		", ", t.rules)
	return b.String()
}
