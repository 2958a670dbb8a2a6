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
	"slices"

	"hawser/tests/runner/testrun"
)

// keepArgument is the first argument if go test starts this program in place of a test binary.
const keepArgument = "keep-binary"

// listFile has one JSON object for each binary, in the order in which go test would run them.
const listFile = "list"

// build runs go test with the given arguments, but keeps the binaries in dir instead of running them.
func build(dir string, args []string) ([]testrun.Binary, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	keep := fmt.Sprintf("-exec='%s' %s '%s'", self, keepArgument, dir)
	command := exec.Command("go", slices.Concat([]string{"test", "-count=1", keep}, args)...)
	if output, err := command.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build the tests: %w\n%s", err, output)
	}
	list, err := os.ReadFile(filepath.Join(dir, listFile))
	if err != nil {
		return nil, fmt.Errorf("no package has tests: %w", err)
	}
	var binaries []testrun.Binary
	for decoder := json.NewDecoder(bytes.NewReader(list)); ; {
		var b testrun.Binary
		if err := decoder.Decode(&b); errors.Is(err, io.EOF) {
			return binaries, nil
		} else if err != nil {
			return nil, err
		}
		binaries = append(binaries, b)
	}
}

// keepBinary moves a test binary to dir and adds it to the list.
func keepBinary(dir, path string, args []string) error {
	packageDir, err := os.Getwd()
	if err != nil {
		return err
	}
	own, err := os.MkdirTemp(dir, "") // packages can have the same name
	if err != nil {
		return err
	}
	b := testrun.Binary{Path: filepath.Join(own, filepath.Base(path)), Dir: packageDir, Args: args}
	// Unlike os.Rename, mv works across file systems.
	if output, err := exec.Command("mv", path, b.Path).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	list, err := os.OpenFile(filepath.Join(dir, listFile), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(list).Encode(b), list.Close())
}
