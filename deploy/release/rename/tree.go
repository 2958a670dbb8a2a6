package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/format"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// tree maps the names of files to their contents.
type tree map[string]string

// readTree reads the files that can contain a name. It leaves out this command, the changelog, which
// describes the past, the generated protobuf code, and binary files other than the CPU profile.
func readTree(root string) (tree, error) {
	list, err := output(root, "git", "ls-files", "-z", "--", ":!deploy/release/rename", ":!CHANGELOG.md", ":!proto/*.pb.go")
	if err != nil {
		return nil, err
	}
	files := tree{}
	for name := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == 0 }) {
		body, err := os.ReadFile(filepath.Join(root, name))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		if text := string(body); name == cpuProfile || !strings.Contains(text, "\x00") {
			files[name] = text
		}
	}
	return files, nil
}

// manualLink matches a link from an SDK's README to the manual or another SDK, before or after an earlier run.
var manualLink = regexp.MustCompile(`\]\((\.\./\.\./\.\.|https://[^\s)]+/blob/[^/]+)(/deploy/manual/|/edge/client/)`)

// rename returns the files that change, with their new contents.
func (files tree) rename(to names) (tree, error) {
	var sdk struct{ Name, Version string }
	first, _, _ := strings.Cut(files["go.mod"], "\n")
	module, found := strings.CutPrefix(first, "module ")
	if !found || json.Unmarshal([]byte(files["edge/client/js/package.json"]), &sdk) != nil {
		return nil, errors.New("this command must be run in the root of the hawser repository")
	}
	goPaths, npmPaths, taken := goPathsOf(module), npmPathsOf(sdk.Name), npmPathsOf(to.npm)
	result := maps.Clone(files)
	var err error
	for name, text := range files {
		if name == cpuProfile {
			continue
		}
		// A later run could not tell the imports of the two packages apart.
		if to.npm != sdk.Name && taken.replace(text, "") != text {
			return nil, fmt.Errorf("invalid -npm value %q: %s imports another package of that name", to.npm, name)
		}
		result[name] = npmPaths.replace(goPaths.replace(text, to.module), to.npm)
	}
	if module != to.module {
		if result[cpuProfile], err = renameProfile(files[cpuProfile], module, to.module); err != nil {
			return nil, fmt.Errorf("%s: %w", cpuProfile, err)
		}
	}
	// npm and PyPI display these files, and relative links do not work there.
	for _, name := range []string{"edge/client/js/README.md", "edge/client/python/README.md"} {
		base := strings.ReplaceAll(to.fill("]({homepage}/blob/v{version}", sdk.Version), "$", "$$")
		result[name] = manualLink.ReplaceAllString(result[name], base+"${2}")
	}
	for _, p := range places() {
		err = errors.Join(err, p.rewrite(result, to.fill(p.after, sdk.Version)))
	}
	maps.DeleteFunc(result, func(name, text string) bool { return text == files[name] })
	return result, err
}

// format formats the Go files, because a new path can change the order of imports and the alignment.
func (files tree) format() error {
	for name, text := range files {
		if strings.HasSuffix(name, ".go") {
			formatted, err := format.Source([]byte(text))
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			files[name] = string(formatted)
		}
	}
	return nil
}

// paths finds a name in the import paths of a language. Each pattern has one group for the text before
// the name and one for the text after it.
type paths struct {
	name     string
	patterns []*regexp.Regexp
}

// pathStart excludes the end of a longer path, such as /usr/share/hawser.
const pathStart = `(^|[^\w/.@-]|\\n)`

func goPathsOf(module string) paths {
	return paths{module, []*regexp.Regexp{
		regexp.MustCompile(pathStart + regexp.QuoteMeta(module) + `(/(?:(?:actors|cluster|deploy|edge|proto|sim|tests)\b|\.\.\.))`),
		regexp.MustCompile(`(^module |-require |-replace )` + regexp.QuoteMeta(module) + `([\n@=])`),
	}}
}

func npmPathsOf(name string) paths {
	return paths{name, []*regexp.Regexp{
		regexp.MustCompile(pathStart + regexp.QuoteMeta(name) + `(/(?:app|min|mirror|react|yjs)\b)`),
		regexp.MustCompile(`(\bfrom "|\b(?:require|load)\(")` + regexp.QuoteMeta(name) + `(")`),
		regexp.MustCompile(`(node_modules/)` + regexp.QuoteMeta(name) + `([^\w.-])`),
	}}
}

// replace works line by line, because most lines do not contain the name and the patterns are slow.
func (p paths) replace(text, name string) string {
	if !strings.Contains(text, p.name) {
		return text
	}
	var out strings.Builder
	for line := range strings.Lines(text) {
		if strings.Contains(line, p.name) {
			for _, pattern := range p.patterns {
				line = pattern.ReplaceAllString(line, "${1}"+name+"${2}")
			}
		}
		out.WriteString(line)
	}
	return out.String()
}
