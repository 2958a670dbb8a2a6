package rules

import (
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const manualDir = "deploy/manual"

func TestPackageDocs(t *testing.T) {
	documented := map[string]bool{}
	for _, f := range sourceFiles(t) {
		doc := f.syntax.Doc.Text()
		documented[f.dir] = documented[f.dir] || strings.HasPrefix(doc, "Package ") || strings.HasPrefix(doc, "Command ")
	}
	for _, dir := range slices.Sorted(maps.Keys(documented)) {
		if !documented[dir] {
			t.Errorf("%s has no package comment", dir)
		}
	}
}

// machineDirs are the first elements of paths that exist on only one machine, such as a
// home directory or a checkout.
var machineDirs = []string{"home", "root", "Users", "work", "farm", "mnt", "builds", "tmp"}

var machinePath = regexp.MustCompile(`(^|[\s"'` + "`" + `(=:])/(` + strings.Join(machineDirs, "|") + `)/[A-Za-z0-9_]`)

func TestNoMachinePaths(t *testing.T) {
	for _, name := range filesWithExtension(t, "", ".go", ".md", ".yml", ".yaml", ".proto", ".ts", ".js", ".mjs", ".json", ".html", ".css", ".txt", ".mod", ".sh") {
		text := readFile(t, name)
		// The regular expression is too slow to run on every file.
		if !slices.ContainsFunc(machineDirs, func(dir string) bool { return strings.Contains(text, "/"+dir+"/") }) {
			continue
		}
		for i, line := range strings.Split(text, "\n") {
			if found := machinePath.FindString(line); found != "" {
				t.Errorf("%s:%d: %s… is a path of one particular machine", name, i+1, strings.TrimSpace(found))
			}
		}
	}
}

var linkTarget = regexp.MustCompile(`\]\(([^)\s]+)\)`)

// link is the target of a Markdown link within the repository.
type link struct{ file, anchor string }

func linksOf(t *testing.T, page string) []link {
	t.Helper()
	var links []link
	for _, m := range linkTarget.FindAllStringSubmatch(readFile(t, page), -1) {
		if strings.Contains(m[1], "://") || strings.HasPrefix(m[1], "mailto:") {
			continue
		}
		file, anchor, _ := strings.Cut(m[1], "#")
		if file == "" {
			file = path.Base(page)
		}
		links = append(links, link{path.Join(path.Dir(page), file), anchor})
	}
	return links
}

// notInAnchor matches the characters that GitHub drops when it turns a heading into an anchor.
var notInAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)

func anchorsOf(text string) map[string]bool {
	found := map[string]bool{}
	for line := range strings.Lines(text) {
		if title, ok := strings.CutPrefix(strings.TrimLeft(line, "#"), " "); ok && strings.HasPrefix(line, "#") {
			title = notInAnchor.ReplaceAllString(strings.ToLower(strings.TrimSpace(title)), "")
			found[strings.ReplaceAll(title, " ", "-")] = true
		}
	}
	return found
}

func TestLinks(t *testing.T) {
	anchors := map[string]map[string]bool{}
	for _, page := range filesWithExtension(t, ".md") {
		for _, l := range linksOf(t, page) {
			info, err := fs.Stat(repository, l.file)
			if err != nil {
				t.Errorf("%s links to %s, which does not exist", page, l.file)
				continue
			}
			if l.anchor == "" || info.IsDir() {
				continue
			}
			if anchors[l.file] == nil {
				anchors[l.file] = anchorsOf(readFile(t, l.file))
			}
			if !anchors[l.file][l.anchor] {
				t.Errorf("%s links to %s#%s, but that heading does not exist", page, l.file, l.anchor)
			}
		}
	}
}

// TestManualContents requires each page to be listed in the manual's table of contents,
// so that it is at most two links away from the README.
func TestManualContents(t *testing.T) {
	const contents = manualDir + "/README.md"
	if !slices.Contains(linksOf(t, "README.md"), link{file: contents}) {
		t.Errorf("README.md does not link to %s", contents)
	}
	listed := linksOf(t, contents)
	for _, page := range filesWithExtension(t, ".md") {
		if within(page, manualDir) && page != contents && !slices.Contains(listed, link{file: page}) {
			t.Errorf("%s is not listed in %s", page, contents)
		}
	}
}
