//go:build slow

package releases

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"hawser/tests/harness"
)

var rewrite = flag.Bool("rewrite", false, "write the names of the previous release into testdata")

// version is one of the two hawser versions that a test compares.
type version struct {
	tree    string // root of the source tree
	binary  string // empty for a release, unless its names are being recorded
	release string // name of the release, or "" for the current version
}

// names maps each public name to the properties that must not change.
type names map[string]string

// releaseLists maps each category of names to the function that lists those names for a
// version.
var releaseLists = map[string]func(*testing.T, version) names{
	"admin routes":       adminNames,
	"close codes":        recorded("causes", causeNames),
	"commands and flags": recorded("commands", commandNames),
	"configuration keys": recorded("keys", configNames),
	"JavaScript SDK":     scriptNames,
	"messages":           messageNames,
	"metrics":            metricNames,
	"NATS subjects":      subjectNames,
}

// TestReleaseNames verifies that every name that the previous release exposed to scripts, configurations,
// dashboards and programs still exists with the same properties, unless it is listed in changes.
func TestReleaseNames(t *testing.T) {
	t.Parallel()
	old := version{harness.Previous.Tree(t), "", harness.Previous.Name()}
	present := version{harness.FromRoot("."), harness.HawserBinary(t), ""}
	if *rewrite {
		_, old.binary = harness.Previous.Build(t)
	}
	for _, c := range changes {
		if releaseLists[c.list] == nil || c.reason == "" {
			t.Errorf("the change of %s needs a key of releaseLists and a reason", c.name)
		}
	}
	for what, list := range releaseLists {
		t.Run(what, func(t *testing.T) {
			was, is := list(t, old), list(t, present)
			if len(was) < 10 {
				t.Fatalf("the release has only %v", was)
			}
			few := harness.FirstErrors{T: t}
			defer few.Done()
			for _, problem := range compareNames(was, is, changedNames(what)) {
				few.Errorf("%s", problem)
			}
			t.Logf("%d names of the release, %d now", len(was), len(is))
		})
	}
}

// compareNames describes each difference that is not declared, and each declared name that has not changed.
func compareNames(was, is names, declared []string) (problems []string) {
	const advice = "; restore it, or add it to changes_test.go"
	isUsed := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(was)) {
		got, found := is[name]
		// A configuration key may become reloadable, but not the reverse.
		if found && (got == was[name] || got == " ↻"+was[name]) {
			continue
		}
		i := slices.IndexFunc(declared, func(d string) bool {
			return name == d || strings.HasPrefix(name, d+" ") || strings.HasPrefix(name, d+".")
		})
		switch {
		case i >= 0:
			isUsed[declared[i]] = true
		case found:
			problems = append(problems, fmt.Sprintf("%s is %q, and was %q%s", name, got, was[name], advice))
		default:
			problems = append(problems, name+" is gone"+advice)
		}
	}
	for _, name := range declared {
		if !isUsed[name] {
			problems = append(problems, name+" is listed in changes_test.go, but has not changed")
		}
	}
	return problems
}

func TestCompareNames(t *testing.T) {
	was := names{"a": "text", "a --flag": "", "a.b": "", "ab": ""}
	for _, c := range []struct {
		is       names
		declared []string
		want     string // the beginning of the only problem
	}{
		{was, nil, ""},
		{names{"a": " ↻text", "a --flag": "", "a.b": "", "ab": "", "new": ""}, nil, ""},
		{names{"a": "list", "a --flag": "", "a.b": "", "ab": ""}, nil, `a is "list", and was "text"`},
		{names{"a": "list", "a --flag": "", "a.b": "", "ab": ""}, []string{"a"}, ""},
		{names{}, []string{"a"}, "ab is gone"},
		{was, []string{"a"}, "a is listed"},
	} {
		got := compareNames(was, c.is, c.declared)
		if len(got) != min(len(c.want), 1) || !strings.HasPrefix(strings.Join(got, ""), c.want) {
			t.Errorf("%v with the changes %q: got %q, want %q", c.is, c.declared, got, c.want)
		}
	}
}

// TestReleaseConfig verifies that the current version accepts a configuration file that contains
// every key of the previous release, except for those that are listed in changes.
func TestReleaseConfig(t *testing.T) {
	t.Parallel()
	var sections map[string]any
	text := harness.MustRead(t, filepath.Join(harness.Previous.Tree(t), "deploy", "hawser.yml"))
	must(t, yaml.Unmarshal([]byte(text), &sections))
	for _, key := range changedNames("configuration keys") {
		deleteKey(sections, key)
	}
	remaining, err := yaml.Marshal(sections)
	must(t, err)
	environ := []string{
		"HAWSER_AUTH_HMAC_SECRET=" + harness.Secret,
		"HAWSER_AUTH_AUDIENCE=api",
		"HAWSER_AUTH_ISSUER=https://id.example.org",
	}
	stdout, stderr, code := harness.Run(t, environ, "config", "check", writeFile(t, string(remaining)))
	if code != 0 {
		t.Errorf("exit code %d: %s%s", code, stdout, stderr)
	}
}

// deleteKey removes a key such as edge.listen from a configuration.
func deleteKey(section map[string]any, key string) {
	first, rest, _ := strings.Cut(key, ".")
	if inner, ok := section[first].(map[string]any); ok {
		deleteKey(inner, rest)
	}
	delete(section, key)
}

func read(t *testing.T, v version, name string) string {
	t.Helper()
	return harness.MustRead(t, filepath.Join(v.tree, filepath.FromSlash(name)))
}

// submatches finds all matches of pattern in text. The first group of each match is a name,
// and the remaining groups are its properties.
func submatches(text, pattern string) names {
	all := names{}
	for _, found := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all[found[1]] = strings.Join(found[2:], " ")
	}
	return all
}

// recorded returns a variant of list that reads the names of a release from a file in testdata,
// so that the release does not have to be built. The flag -rewrite writes that file.
func recorded(prefix string, list func(*testing.T, version) names) func(*testing.T, version) names {
	return func(t *testing.T, v version) names {
		if v.release == "" {
			return list(t, v)
		}
		file := "testdata/" + prefix + "-" + v.release + ".txt"
		if *rewrite {
			text := ""
			all := list(t, v)
			for _, name := range slices.Sorted(maps.Keys(all)) {
				text += name + "\t" + all[name] + "\n"
			}
			if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		return submatches(harness.MustRead(t, file), `(?m)^(.+)\t(.*)$`)
	}
}

// commandNames returns all commands and flags, and records whether each flag takes a value. It
// runs each command with --help.
func commandNames(t *testing.T, v version) names {
	all := names{}
	var visit func(command []string)
	visit = func(command []string) {
		help, stderr, code := harness.RunBinary(t, v.binary, nil, append(command, "--help")...)
		if code != 0 {
			t.Fatalf("%v --help: %s", command, stderr)
		}
		name := strings.Join(append([]string{"hawser"}, command...), " ")
		all[name] = ""
		for flag, value := range submatches(help, `(?m)^ +(?:-\w, |    )--(\S+)( \S+)?  `) {
			all[name+" --"+flag] = map[bool]string{true: "with a value", false: "alone"}[value != ""]
		}
		_, list, _ := strings.Cut(help, "Available Commands:\n")
		list, _, _ = strings.Cut(list, "\n\n")
		for sub := range submatches(list, `(?m)^  (\S+)  `) {
			visit(append(slices.Clone(command), sub))
		}
	}
	visit(nil)
	return all
}

// configNames returns all configuration keys and the values that they accept.
func configNames(t *testing.T, v version) names {
	doc, stderr, code := harness.RunBinary(t, v.binary, nil, "config", "doc")
	if code != 0 {
		t.Fatal(stderr)
	}
	all := submatches(doc, "(?m)^\\| `([^`]+)`(| ↻)(?: [≡◆])? \\| .*? \\| (.*?) \\|")
	for name := range all {
		if strings.HasPrefix(name, "OTEL_") {
			all[name] = "" // in the table of environment variables, this column is a description
		}
	}
	return all
}

// metricNames returns all metrics with their types and labels.
func metricNames(t *testing.T, v version) names {
	return submatches(read(t, v, "deploy/manual/reference/metrics.md"),
		"(?m)^\\| `(hawser_\\w+)` \\| (\\w+) \\| (.*?) \\|")
}

// subjectNames returns the documented NATS subjects for backends.
func subjectNames(t *testing.T, v version) names {
	text := read(t, v, "deploy/manual/apps/nats.md") + read(t, v, "deploy/manual/reference/nats-backends.md")
	return submatches(text, "`(hw\\.[^` ]+)`")
}

// causeNames returns all close codes with their names and the expected client behavior.
func causeNames(t *testing.T, v version) names {
	table, stderr, code := harness.RunBinary(t, v.binary, nil, "causes")
	if code != 0 {
		t.Fatal(stderr)
	}
	return submatches(table, `(?m)^(\d+) +(\w+) +\w+ +(\w+)`)
}

// messageNames returns all wire protocol fields with their types and numbers.
func messageNames(t *testing.T, v version) names {
	files, err := filepath.Glob(filepath.Join(v.tree, "proto", "*", "*", "*.proto"))
	if err != nil {
		t.Fatal(err)
	}
	all := names{}
	for _, file := range files {
		name, err := filepath.Rel(v.tree, file)
		if err != nil {
			t.Fatal(err)
		}
		for _, message := range regexp.MustCompile(`(?ms)^(?:message|enum) (\w+) \{(?:\}|.*?^\})`).
			FindAllStringSubmatch(read(t, v, filepath.ToSlash(name)), -1) {
			for field, is := range submatches(message[0], `(?m)^ +(?:[\w.<>, ]+ )?(\w+) = (\d+)`) {
				all[filepath.Base(file)+" "+message[1]+"."+field] = is
			}
		}
	}
	return all
}

// scriptNames returns the exports of hawser.js and their members.
func scriptNames(t *testing.T, v version) names {
	files, err := filepath.Glob(filepath.Join(v.tree, "edge/client/js/dist/*.d.ts"))
	if err != nil {
		t.Fatal(err)
	}
	types := ""
	for _, file := range files {
		types += read(t, v, "edge/client/js/dist/"+filepath.Base(file))
	}
	all := names{}
	for list := range submatches(read(t, v, "edge/client/js/dist/hawser.d.ts"), `\{(.*?)\}`) {
		for name := range strings.SplitSeq(list, ",") {
			name = strings.TrimPrefix(strings.TrimSpace(name), "type ")
			all[name] = ""
			body := regexp.MustCompile(`(?ms)^export (?:declare )?(?:interface|class) ` + name +
				`\b.*?^\}`).FindString(types)
			for member := range submatches(body, `(?m)^    (?:readonly |get )?(\w+)\??[:(<]`) {
				all[name+"."+member] = ""
			}
		}
	}
	return all
}

// openAPI holds the parts of openapi.json that programs depend on.
type openAPI struct {
	Paths map[string]map[string]struct {
		Parameters []struct {
			Name, In string
			Required bool
		}
	}
	Components struct {
		Schemas map[string]struct {
			Properties map[string]map[string]any
		}
	}
	Reasons []struct {
		Reason    string
		Status    int
		Temporary bool
	} `json:"x-reasons"`
}

// adminNames returns the admin API's operations with their required parameters, its fields
// and its error reasons.
func adminNames(t *testing.T, v version) names {
	var api openAPI
	if err := json.Unmarshal([]byte(read(t, v, "cluster/admin/openapi.json")), &api); err != nil {
		t.Fatal(err)
	}
	all := names{}
	for _, r := range api.Reasons {
		all["reason "+r.Reason] = fmt.Sprint(r.Status, r.Temporary)
	}
	for path, methods := range api.Paths {
		for method, operation := range methods {
			call, needed := strings.ToUpper(method)+" "+path, []string{}
			for _, p := range operation.Parameters {
				all[call+" "+p.In+" "+p.Name] = ""
				if p.Required {
					needed = append(needed, p.Name)
				}
			}
			slices.Sort(needed)
			all[call] = strings.Join(needed, " ")
		}
	}
	for schema, is := range api.Components.Schemas {
		for property, kind := range is.Properties {
			all[schema+"."+property] = fmt.Sprint(kind["type"], kind["$ref"])
		}
	}
	return all
}
