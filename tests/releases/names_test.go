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

	"hawser/tests/harness"
)

var rewrite = flag.Bool("rewrite", false, "write the names of a new release into testdata")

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

// grown maps each name whose properties have changed to the reason why the change is
// compatible.
var grown = map[string]string{
	"auth.audience":           "a text is a list of one",
	"auth.issuer":             "a text is a list of one",
	"channels[].data":         "one word more is accepted",
	"channels[].publish":      "one word more is accepted",
	"channels[].publish_to":   "one word more is accepted",
	"channels[].state_age":    "one word more is accepted",
	"channels[].subscribe":    "one word more is accepted",
	"edge.outbox_total_bytes": "0 is accepted too",
}

// misdocumented lists the keys whose type or reloadability was documented incorrectly in
// the releases. The values that these keys accept have not changed.
var misdocumented = []string{
	"channels[].class", "channels[].presence", "channels[].sender", "channels[].tags", "channels[].history_messages",
	"channels[].history_age", "channels[].history_bytes", "channels[].history_channels", "channels[].replicas",
	"channels[].storage", "paths[].channels", "webhooks[].secrets", "webhooks[].secrets_file", "webhooks[].events",
	"webhooks[].tenants", "webhooks[].channels", "routes[].descriptor_file", "routes[].token", "routes[].authenticates",
}

// TestReleaseNames verifies that every name that a release exposed to scripts,
// configurations, dashboards and programs still exists.
func TestReleaseNames(t *testing.T) {
	t.Parallel()
	harness.ForEachRelease(t, checkReleaseNames)
}

func checkReleaseNames(t *testing.T, release *harness.Release) {
	old := version{release.Tree(t), "", release.Name()}
	present := version{harness.FromRoot("."), harness.HawserBinary(t), ""}
	if *rewrite {
		_, old.binary = release.Build(t)
	}
	for what, list := range releaseLists {
		t.Run(what, func(t *testing.T) {
			was, is := list(t, old), list(t, present)
			if len(was) < 10 {
				t.Fatalf("the release has only %v", was)
			}
			few := harness.FirstErrors{T: t}
			defer few.Done()
			for _, name := range slices.Sorted(maps.Keys(was)) {
				// A configuration key may become reloadable, but not the reverse.
				if got, found := is[name]; !found {
					few.Errorf("%s is gone", name)
				} else if got != was[name] && got != " ↻"+was[name] && grown[name] == "" &&
					!slices.Contains(misdocumented, name) {
					few.Errorf("%s is %q, and was %q", name, got, was[name])
				}
			}
			t.Logf("%d names of the release, %d now", len(was), len(is))
		})
	}
}

// TestReleaseConfig verifies that the current version accepts a configuration file that
// contains every key of a release.
func TestReleaseConfig(t *testing.T) {
	t.Parallel()
	harness.ForEachRelease(t, checkReleaseConfig)
}

func checkReleaseConfig(t *testing.T, release *harness.Release) {
	tree := release.Tree(t)
	environ := []string{
		"HAWSER_AUTH_HMAC_SECRET=" + harness.Secret,
		"HAWSER_AUTH_AUDIENCE=api",
		"HAWSER_AUTH_ISSUER=https://id.example.org",
	}
	stdout, stderr, code := harness.Run(t, environ, "config", "check", filepath.Join(tree, "deploy", "hawser.yml"))
	if code != 0 {
		t.Errorf("exit code %d: %s%s", code, stdout, stderr)
	}
}

func read(t *testing.T, v version, name string) string {
	t.Helper()
	return harness.MustRead(t, filepath.Join(v.tree, filepath.FromSlash(name)))
}

// readMoved reads a page that has moved. It uses the former path only for a release that
// predates the move.
func readMoved(t *testing.T, v version, current, former string) string {
	t.Helper()
	if _, err := os.Stat(filepath.Join(v.tree, filepath.FromSlash(current))); err != nil && v.release != "" {
		return read(t, v, former)
	}
	return read(t, v, current)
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
	return submatches(readMoved(t, v, "deploy/manual/reference/metrics.md", "edge/metrics/METRICS.md"),
		"(?m)^\\| `(hawser_\\w+)` \\| (\\w+) \\| (.*?) \\|")
}

// subjectNames returns the documented NATS subjects for backends.
func subjectNames(t *testing.T, v version) names {
	text := readMoved(t, v, "deploy/manual/apps/nats.md", "proto/PROTOCOL.md")
	// Release 0.3.0 and earlier have no separate reference page.
	reference, err := os.ReadFile(filepath.Join(v.tree, "deploy", "manual", "reference", "nats-backends.md"))
	if err == nil {
		text += string(reference)
	}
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
