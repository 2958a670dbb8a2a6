// Command rename gives hawser its public names. Run it in the root of a clean work tree:
//
//	go run ./deploy/release/rename -repository https://git.example.org/team/hawser.git \
//		-npm @team/hawser -python team-hawser -image registry.example.org/team/hawser
//
// It rewrites the import paths of Go and JavaScript wherever they occur, and then the passages in
// places.txt. It prepares every change before it writes the first file, and it commits nothing. A later
// run replaces the names of the earlier run. See deploy/manual/develop/releasing.md.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func main() {
	if err := run(".", os.Args[1:], os.Stdout); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "rename:", err)
		os.Exit(1)
	}
}

// run renames the work tree in root.
func run(root string, args []string, stdout io.Writer) error {
	to, err := parseNames(args)
	if err != nil {
		return err
	}
	status, err := output(root, "git", "status", "--porcelain", "--untracked-files=normal")
	if err != nil {
		return err
	}
	if status != "" {
		return errors.New(`the work tree has uncommitted changes, which "git status" lists; commit or remove them first`)
	}
	files, err := readTree(root)
	if err != nil {
		return err
	}
	changed, err := files.rename(to)
	if err != nil {
		return err
	}
	if len(changed) == 0 {
		_, err := fmt.Fprintln(stdout, "The repository already has these names. Nothing was changed.")
		return err
	}
	if err := changed.format(); err != nil {
		return err
	}
	if err := write(root, changed); err != nil {
		return err
	}
	_, err = fmt.Fprintf(stdout, "The Go module is now %s. Review the changes with git diff, and commit them.\n", to.module)
	return err
}

// write writes the files and regenerates the protobuf code, whose descriptors contain import paths. It
// builds the generator first, so that a failed download or build leaves the tree unchanged.
func write(root string, changed tree) error {
	dir, err := os.MkdirTemp("", "hawser-rename-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	generator := filepath.Join(dir, "gen")
	if _, err := output(root, "go", "build", "-o", generator, "./proto/internal/gen"); err != nil {
		return err
	}
	for name, text := range changed {
		err = errors.Join(err, os.WriteFile(filepath.Join(root, name), []byte(text), 0o644)) // an existing file keeps its mode
	}
	if err == nil {
		_, err = output(root, generator)
	}
	if err != nil {
		return fmt.Errorf("%w\nthe tree is partly renamed; run \"git restore .\" to undo the changes", err)
	}
	return nil
}

// output runs a program in dir and returns its standard output.
func output(dir, program string, args ...string) (string, error) {
	var stderr strings.Builder
	c := exec.Command(program, args...)
	c.Dir, c.Stderr = dir, &stderr
	out, err := c.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", c, err, &stderr)
	}
	return string(out), nil
}
