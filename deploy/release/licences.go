package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
)

// licenceName matches the names of license files that must be redistributed.
var licenceName = regexp.MustCompile(`(?i)^(licen[sc]e|copying|notice|patents)(\.(txt|md))?$`)

// findLicences returns the licenses of hawser and of all code compiled into it.
func (b *build) findLicences() ([]file, error) {
	own, err := b.file("LICENSE")
	if err != nil {
		return nil, err
	}
	goroot, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return nil, fmt.Errorf("go env GOROOT: %w", err)
	}
	modules, err := b.modules()
	if err != nil {
		return nil, err
	}
	modules = append([]module{{Path: "The Go programming language", Version: b.info.GoVersion, Dir: string(bytes.TrimSpace(goroot))}}, modules...)
	others := bytes.NewBufferString("hawser includes the software listed below. To get the source code of a module, run \"go mod download PATH@VERSION\".\n")
	for _, m := range modules {
		if err := m.addLicences(others); err != nil {
			return nil, err
		}
	}
	return []file{own, {name: "LICENSES-THIRD-PARTY.txt", mode: 0o644, body: others.Bytes()}}, nil
}

// module describes a dependency, as printed by "go mod download -json".
type module struct{ Path, Version, Dir, Error string }

func (b *build) modules() ([]module, error) {
	args := []string{"mod", "download", "-json"}
	for _, dep := range b.info.Deps {
		args = append(args, dep.Path+"@"+dep.Version)
	}
	download := exec.Command("go", args...)
	download.Dir = b.root
	download.Stderr = os.Stderr
	out, err := download.Output()
	var all []module
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var m module
		if end := decoder.Decode(&m); errors.Is(end, io.EOF) {
			break
		} else if end != nil {
			return nil, errors.Join(err, fmt.Errorf("go mod download: %w", end))
		}
		if m.Dir == "" {
			return nil, fmt.Errorf("go mod download %s@%s: %s", m.Path, m.Version, m.Error)
		}
		all = append(all, m)
	}
	return all, err
}

func (m module) addLicences(w *bytes.Buffer) error {
	entries, err := os.ReadDir(m.Dir)
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return e.IsDir() || !licenceName.MatchString(e.Name()) })
	title := m.Path + " " + m.Version
	if len(entries) == 0 {
		return fmt.Errorf("%s: cannot find a license file in %s; check that the module may be redistributed, and update the licenceName pattern to match its license file", title, m.Dir)
	}
	fmt.Fprintf(w, "\n%s\n%s\n", title, bytes.Repeat([]byte("="), len(title)))
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(m.Dir, e.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "\n%s\n", bytes.TrimSpace(text))
	}
	return nil
}
