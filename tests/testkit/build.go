package testkit

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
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
	work, err := os.MkdirTemp("", "hawser-build-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	// "go version FILE" prints "FILE: VERSION", which reveals the executable without another tool. A new
	// executable is in the go command's temporary directory, which -work keeps.
	args := slices.Concat([]string{"run", "-work", "-exec=go version"}, p.Flags, []string{p.Main})
	command := exec.Command("go", args...)
	command.Dir = dir
	command.Env = append(append(command.Environ(), p.Environ...), "GOTMPDIR="+work)
	var messages bytes.Buffer
	command.Stderr = &messages
	output, err := command.Output()
	if err != nil {
		return fmt.Errorf("%v: %w\n%s", command.Args, err, &messages)
	}
	executable, _, _ := strings.Cut(string(output), ": ")
	return copyExecutable(executable, path)
}

func copyExecutable(from, to string) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	// A process that was forked now would keep the file open for writing, and Linux would refuse to
	// run the file (go.dev/issue/22315).
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(to, content, 0o755)
}
