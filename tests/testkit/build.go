package testkit

import (
	"crypto/sha256"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
)

// Program describes how to build a Go program that a test runs.
type Program struct {
	Dir     string   // working directory of the go command; the default is the test's
	Main    string   // main package or source file
	Flags   []string // extra build flags
	Environ []string // extra environment variables, as NAME=value
}

// Build writes the executable to path.
//
// Unlike go build, go run keeps executables in the build cache. A program is therefore linked
// only once, however many packages and runs need it, and the go command itself decides whether
// it is up to date. A lock makes concurrent callers wait for the first one.
func (p Program) Build(path string) error {
	dir, err := filepath.Abs(p.Dir)
	if err != nil {
		return err
	}
	locks, err := SharedDir("builds")
	if err != nil {
		return err
	}
	// Programs share 256 locks, so that the directory does not grow.
	sum := sha256.Sum256(fmt.Append(nil, dir, p.Main, p.Flags, p.Environ))
	held, err := Lock(filepath.Join(locks, fmt.Sprintf("%02x", sum[0])))
	if err != nil {
		return err
	}
	defer held.Close()
	command := exec.Command("go", slices.Concat([]string{"run", "-exec=cp"}, p.Flags, []string{p.Main, path})...)
	command.Dir = dir
	command.Env = append(command.Environ(), p.Environ...)
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", command.Args, err, output)
	}
	return nil
}
