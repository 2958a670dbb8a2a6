package main

import (
	_ "embed"
	"fmt"
	"regexp"
	"strings"
)

//go:embed places.txt
var placesText string

// place is a passage that the patterns for import paths do not cover.
type place struct {
	file          string
	before, after string // the passage without and with public names
}

// places parses places.txt, which describes its own format.
func places() (all []place) {
	for _, entry := range strings.Split(strings.TrimSuffix(placesText, "\n"), "\n=== ")[1:] {
		file, passages, _ := strings.Cut(entry, "\n")
		before, after, differs := strings.Cut(passages, "\n--- becomes\n")
		if !differs {
			after = before
		}
		all = append(all, place{file, before, after})
	}
	return all
}

var quotedPlaceholder = regexp.MustCompile(`\\\{(module|homepage|npm|python|image|downloads|version)\\\}`)

// rewrite replaces the passage with text. It looks for the result of an earlier run first, because that
// result can contain the original passage.
func (p place) rewrite(files tree, text string) error {
	content := files[p.file]
	for _, passage := range []string{p.after, p.before} {
		pattern := quotedPlaceholder.ReplaceAllLiteralString(regexp.QuoteMeta(passage), `[\w@./:-]+`)
		if found := regexp.MustCompile(pattern).FindAllStringIndex(content, 2); len(found) == 1 {
			files[p.file] = content[:found[0][0]] + text + content[found[0][1]:]
			return nil
		}
	}
	return fmt.Errorf("%s must contain this passage exactly once; update deploy/release/rename/places.txt if it has changed:\n%s", p.file, p.before)
}
