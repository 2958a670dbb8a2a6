package private

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	rewrite   = flag.Bool("rewrite", false, "record the version of nats-server in testdata, after you have reviewed it")
	sourceDir = flag.String("nats", "", "examine the nats-server in this directory instead of the one in go.mod")
)

// codeName matches a name in the code font of INTERNALS.md, such as getHash or raft.run.
var codeName = regexp.MustCompile("`(\\w+(?:\\.\\w+)?)`")

// unexportedName matches the code names that can only be declarations, such as getHash and raft.trackPeer.
var unexportedName = regexp.MustCompile(`^([a-z]\w*\.)?[a-z]+[A-Z]\w*$`)

// TestUpstreamIsReviewed names the functions and constants of nats-server that INTERNALS.md mentions, and that
// have changed since they were reviewed. A new version is compared with the latest reviewed one.
func TestUpstreamIsReviewed(t *testing.T) {
	source := parseUpstream(t, cmp.Or(*sourceDir, findModule()))
	mentioned := map[string]bool{}
	for _, match := range codeName.FindAllStringSubmatch(readInternals(t), -1) {
		mentioned[match[1]] = true
	}
	current, baseline := selectMentioned(source.hashes, mentioned), source.version
	recorded, err := readRecord(baseline)
	if os.IsNotExist(err) {
		baseline = latestRecord(t)
		recorded, err = readRecord(baseline)
	}
	if err != nil {
		t.Fatal(err)
	}
	report := t.Errorf
	if *rewrite {
		report = t.Logf
	}
	changed, added, vanished := compareHashes(selectMentioned(recorded, mentioned), current)
	if len(changed) > 0 {
		report("these have changed between the record of nats-server %s and the source of %s:\n\t%s",
			baseline, source.version, strings.Join(changed, "\n\t"))
	}
	if len(added) > 0 {
		report("INTERNALS.md mentions these, but the record of %s lacks them; run this test with -rewrite:\n\t%s",
			baseline, strings.Join(added, "\n\t"))
	}
	if len(vanished) > 0 {
		report("INTERNALS.md mentions these, but they have vanished from nats-server %s:\n\t%s",
			source.version, strings.Join(vanished, "\n\t"))
	}
	if unknown := findUnknown(t, mentioned, source.hashes); len(unknown) > 0 {
		t.Errorf("INTERNALS.md mentions %q, which neither nats-server %s nor package embedded declares", unknown, source.version)
	}
	if *rewrite {
		writeRecord(t, source.version, current)
	} else if baseline != source.version {
		t.Errorf("nats-server %s has not been reviewed; after the review, run this test with -rewrite, "+
			"and add the version to reviewedVersions", source.version)
	}
}

func TestReviewedVersionsAreRecorded(t *testing.T) {
	var recorded []string
	paths, _ := filepath.Glob(recordPath("*")) // the pattern is valid
	for _, path := range paths {
		recorded = append(recorded, strings.TrimSuffix(filepath.Base(path), ".txt"))
	}
	if !slices.Equal(slices.Sorted(slices.Values(recorded)), slices.Sorted(slices.Values(reviewedVersions))) {
		t.Errorf("testdata has the versions %q, but reviewedVersions has %q", recorded, reviewedVersions)
	}
}

func TestOnlyCodeChangesAHash(t *testing.T) {
	hash := func(code string) map[string]string {
		hashes := map[string]string{}
		if err := hashDeclarations("package server\n"+code, hashes); err != nil {
			t.Fatal(err)
		}
		return hashes
	}
	before := hash("const limit = 1\nfunc (n *raft) run() { f(1, 2); g() }\nfunc same() { f(1, 2); g() }\nfunc gone() {}")
	after := hash("const limit = 2\nfunc (n *raft) run() { f(2, 1); g() }\nfunc fresh() {}\n" +
		"// Comment.\nfunc same() {\nf(\n1, // one\n2,\n)\n\ng()\n}")
	if got, want := fmt.Sprint(compareHashes(before, after)), "[limit raft.run] [fresh] [gone]"; got != want {
		t.Errorf("got the changed, added and vanished names %s, want %s", got, want)
	}
}

// findUnknown returns the mentioned names that are misspelled or out of date, and would therefore not be hashed.
func findUnknown(t *testing.T, mentioned map[string]bool, upstream map[string]string) (unknown []string) {
	t.Helper()
	own := map[string]string{}
	if err := hashPackage("..", own); err != nil {
		t.Fatal(err)
	}
	isKnown := map[string]bool{}
	for _, name := range slices.Concat(slices.Collect(maps.Keys(upstream)), slices.Collect(maps.Keys(own))) {
		_, method, _ := strings.Cut(name, ".")
		isKnown[name], isKnown[method] = true, true
	}
	for _, d := range declarations {
		isKnown[d.owner+"."+d.name] = true
	}
	for _, name := range slices.Sorted(maps.Keys(mentioned)) {
		if unexportedName.MatchString(name) && !isKnown[name] {
			unknown = append(unknown, name)
		}
	}
	return unknown
}

// selectMentioned returns the hashes of the mentioned names. A method can be mentioned without its type.
func selectMentioned(hashes map[string]string, mentioned map[string]bool) map[string]string {
	selected := maps.Clone(hashes)
	maps.DeleteFunc(selected, func(name, _ string) bool {
		_, method, _ := strings.Cut(name, ".")
		return !mentioned[name] && !mentioned[method]
	})
	return selected
}

func compareHashes(before, after map[string]string) (changed, added, vanished []string) {
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if before[name] == "" {
			added = append(added, name)
		} else if before[name] != after[name] {
			changed = append(changed, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if after[name] == "" {
			vanished = append(vanished, name)
		}
	}
	return changed, added, vanished
}

func recordPath(version string) string { return filepath.Join("testdata", version+".txt") }

// latestRecord returns the latest reviewed version that has a record.
func latestRecord(t *testing.T) string {
	t.Helper()
	for _, version := range slices.Backward(reviewedVersions) {
		if _, err := os.Stat(recordPath(version)); err == nil {
			return version
		}
	}
	t.Fatal("testdata has no record of a reviewed version")
	return ""
}

// readRecord returns the hashes of a version by name.
func readRecord(version string) (map[string]string, error) {
	text, err := os.ReadFile(recordPath(version))
	hashes := map[string]string{}
	for line := range strings.Lines(string(text)) {
		hash, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		hashes[name] = hash
	}
	return hashes, err
}

func writeRecord(t *testing.T, version string, hashes map[string]string) {
	t.Helper()
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(hashes)) {
		text = fmt.Appendln(text, hashes[name], name)
	}
	if err := os.WriteFile(recordPath(version), text, 0o644); err != nil {
		t.Fatal(err)
	}
}
