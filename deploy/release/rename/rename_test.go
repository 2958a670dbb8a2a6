package main

import (
	"compress/gzip"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const (
	firstNames = "-repository https://git.first.example/team/hawser.git -npm @first/sdk -python first-sdk -image first.example:5000/team/hawser"
	finalNames = "-repository https://final.example/Team/ws -npm final-sdk -python final.sdk -image final.example/ws " +
		"-downloads https://final.example/files/VERSION"
)

// repository reads the work tree that contains this test.
func repository(t *testing.T) tree {
	t.Helper()
	if _, err := output(".", "git", "ls-files", "--error-unmatch", "../main.go"); err != nil {
		t.Skip("requires a Git work tree:", err)
	}
	files, err := readTree("../../..")
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// renamed returns all files of the tree after a run with the given command line.
func renamed(t *testing.T, files tree, line string) tree {
	t.Helper()
	to, err := parseNames(strings.Fields(line))
	if err != nil {
		t.Fatal(err)
	}
	changed, err := files.rename(to)
	if err != nil {
		t.Fatal(err)
	}
	result := maps.Clone(files)
	maps.Copy(result, changed)
	return result
}

// TestRenameTwice fails if a passage of places.txt has changed, if the documentation has gained an
// instruction that the command misses, or if a second run leaves a name of the first.
func TestRenameTwice(t *testing.T) {
	files := renamed(t, renamed(t, repository(t), firstNames), finalNames)
	checkPublicProject(t, files)
	z, err := gzip.NewReader(strings.NewReader(files[cpuProfile]))
	if err != nil {
		t.Fatal(err)
	}
	profile, err := io.ReadAll(z)
	if err != nil || !strings.Contains(string(profile), "final.example/Team/ws/actors.") {
		t.Errorf("the profile has no function of the new module (%v)", err)
	}
	files[cpuProfile] = string(profile)
	stale := regexp.MustCompile(`not published to|published packages|git clone URL|has been published\.|git\.example\.org|mod edit -replace| hawser:\d+\.\d|(npm|pip) install hawser\b`)
	for name, text := range files {
		for _, old := range []string{"first.example/team", "first.example:5000", "@first/sdk", "first-sdk", `"hawser/edge`, `from 'hawser'`, `import("hawser")`} {
			if strings.Contains(text, old) {
				t.Errorf("%s still contains %s", name, old)
			}
		}
		if isGuide := strings.HasSuffix(name, ".md") && name != "deploy/manual/develop/releasing.md"; isGuide && stale.MatchString(text) {
			t.Errorf("%s still contains %q; add the passage to places.txt", name, stale.FindString(text))
		}
	}
	for _, name := range []string{"edge/client/js/README.md", "edge/client/python/README.md"} {
		if text := files[name]; strings.Contains(text, "](../") || !strings.Contains(text, "](https://final.example/Team/ws/blob/v") {
			t.Errorf("%s must link to the repository's address, and have no relative link to another directory", name)
		}
	}
}

// checkPublicProject verifies that a visitor can start without Go, and can report a problem.
func checkPublicProject(t *testing.T, files tree) {
	t.Helper()
	const home, download = "https://final.example/Team/ws", " https://final.example/files/"
	for name, texts := range map[string][]string{
		"README.md": {
			download, "--network host final.example/ws:", "go run ./edge/cmd/hawser dev", "go test ./...", home + "/issues",
		},
		".github/SECURITY.md":                   {home + "/security/advisories/new"},
		"deploy/manual/develop/contributing.md": {home + "/issues"},
		"deploy/manual/start/quickstart.md":     {download},
		"edge/client/js/README.md":              {"npm --prefix page install final-sdk\n"},
	} {
		for _, text := range texts {
			if !strings.Contains(files[name], text) {
				t.Errorf("%s does not contain %q", name, text)
			}
		}
	}
	if found := regexp.MustCompile(`Go 1\.|go (install|run|env)`).FindString(files["deploy/manual/start/quickstart.md"]); found != "" {
		t.Errorf("the quick start requires Go: it contains %q", found)
	}
	for name, text := range files {
		if strings.HasPrefix(name, "deploy/manual/apps/recipes/") && strings.Contains(text, "hawser.tgz") {
			t.Errorf("%s installs the SDK from a node; add the passage to places.txt", name)
		}
	}
}

// TestInstructionsNeedNoRelease verifies that no guide names a tag or a download while nothing is published.
func TestInstructionsNeedNoRelease(t *testing.T) {
	files := repository(t)
	if !strings.HasPrefix(files["go.mod"], "module hawser\n") {
		t.Skip("the repository has public names")
	}
	published := regexp.MustCompile(`hawser[\w./]*@(v0\.[1-9]|v[1-9]|latest)|(--branch|checkout) v\d|/releases/download/v\d|docker pull`)
	for name, text := range files {
		if strings.HasSuffix(name, ".md") && published.MatchString(text) {
			t.Errorf("%s contains %q, which needs a published release", name, published.FindString(text))
		}
	}
}

func TestRefusedTrees(t *testing.T) {
	to, err := parseNames(strings.Fields(firstNames))
	if err != nil {
		t.Fatal(err)
	}
	files := repository(t)
	taken := to
	taken.npm = "yjs"
	if _, err := files.rename(taken); err == nil || !strings.Contains(err.Error(), "another package") {
		t.Errorf("the name of a dependency: got %v", err)
	}
	for _, text := range []string{"other text", "old 1, old 2"} {
		if err := (place{"page", "old {version}", "new"}).rewrite(tree{"page": text}, "new"); err == nil {
			t.Errorf("%q was accepted, want an error unless the passage occurs once", text)
		}
	}
	dir := t.TempDir()
	if _, err := output(dir, "git", "init"); err != nil {
		t.Fatal(err)
	}
	if err := run(dir, strings.Fields(firstNames), io.Discard); err == nil || !strings.Contains(err.Error(), "root of the hawser") {
		t.Errorf("another repository: got %v", err)
	}
	if err := os.WriteFile(filepath.Join(dir, "notes"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := run(dir, strings.Fields(firstNames), io.Discard); err == nil || !strings.Contains(err.Error(), "uncommitted") {
		t.Errorf("a dirty tree: got %v", err)
	}
}

func TestInvalidNames(t *testing.T) {
	for _, option := range []string{
		"-repository=", "-repository=git@example.org:team/hawser.git", "-repository=https://localhost/hawser",
		"-repository=https://example.org:8443/hawser", "-repository=https://example.org/hawser/v2",
		"-repository=https://example.org/internal/hawser", "-npm=", "-npm=Hawser", "-npm=team/hawser", "-python=",
		"-python=hawser-", "-image=", "-image=team/hawser", "-image=example.org/hawser:1", "-downloads=http://example.org",
		"-repository=https://www.example.org/hawser",
	} {
		name, _, _ := strings.Cut(option, "=")
		if _, err := parseNames(append(strings.Fields(firstNames), option)); err == nil || !strings.Contains(err.Error(), "invalid "+name) {
			t.Errorf("%s: got %v, want an error that names the flag", option, err)
		}
	}
}

func TestNormalizedAddresses(t *testing.T) {
	want, err := parseNames(strings.Fields(finalNames))
	if err != nil {
		t.Fatal(err)
	}
	got, err := parseNames(strings.Fields(finalNames +
		" -repository https://Final.Example/Team/ws/ -image FINAL.example/ws -downloads https://FINAL.example/files/VERSION/"))
	if err != nil || got != want {
		t.Errorf("got %+v and %v, want %+v", got, err, want)
	}
}

func TestGitHubAddress(t *testing.T) {
	n, err := parseNames(append(strings.Fields(firstNames), "-repository=https://github.com/example/hawser.git"))
	want := "github.com/example/hawser https://github.com/example/hawser/releases/download/v1.2.3"
	if got := n.fill("{module} {downloads}", "1.2.3"); err != nil || got != want {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
}
