package main

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// link matches a Markdown link. The groups are its text and the path of its target.
var link = regexp.MustCompile(`\[((?:[^\[\]]|\[[^\[\]]*\])*)\]\(([^)#\s]+)[^)\s]*\)`)

// documentTypes lists the extensions of the files that an archive includes if one of its pages links to them.
var documentTypes = []string{".md", ".proto", ".svg", ".png"}

// resolveLinks makes sure that no page among the files links to a missing file. It adds the documents that
// the pages link to, and replaces each link to source code with the code's path.
func (b *build) resolveLinks(files []file) ([]file, error) {
	for i := 0; i < len(files); i++ {
		if path.Ext(files[i].name) != ".md" {
			continue
		}
		for _, m := range link.FindAllSubmatch(files[i].body, -1) {
			target, isMissing := b.findMissing(files, files[i].name, string(m[2]))
			if !isMissing || !slices.Contains(documentTypes, path.Ext(target)) {
				continue
			}
			f, err := b.file(target)
			if err != nil {
				return nil, err
			}
			files = append(files, f)
		}
	}
	for i, page := range files {
		if path.Ext(page.name) != ".md" {
			continue
		}
		files[i].body = link.ReplaceAllFunc(page.body, func(whole []byte) []byte {
			m := link.FindSubmatch(whole)
			if target, isMissing := b.findMissing(files, page.name, string(m[2])); isMissing {
				return fmt.Appendf(nil, "%s (`%s` in the source code)", m[1], target)
			}
			return whole
		})
	}
	return files, nil
}

// findMissing returns the path that a page links to, and reports whether only the repository has it.
func (b *build) findMissing(files []file, page, relative string) (target string, isMissing bool) {
	target = path.Join(path.Dir(page), relative)
	if slices.ContainsFunc(files, func(f file) bool { return strings.HasPrefix(f.name+"/", target+"/") }) {
		return target, false
	}
	_, err := os.Stat(filepath.Join(b.root, filepath.FromSlash(target)))
	return target, err == nil // otherwise the text is a URL, or code that looks like a link
}
