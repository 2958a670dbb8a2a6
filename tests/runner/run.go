package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// packagesAtOnce is larger than the number of CPUs of a small machine, because tests spend most
// of their time waiting for elections and timeouts. With more than three packages on two CPUs,
// however, the nodes under test miss their own deadlines.
const packagesAtOnce = 3

// runAll runs the binaries in order, a few at a time, and reports their results.
func runAll(binaries []binary, out io.Writer) error {
	var (
		group errgroup.Group
		mu    sync.Mutex
		all   []*test
	)
	group.SetLimit(packagesAtOnce)
	for _, b := range binaries {
		group.Go(func() error {
			r := b.run()
			mu.Lock()
			defer mu.Unlock()
			r.print(out)
			all = append(all, r.tests...)
			return r.err
		})
	}
	err := group.Wait()
	printSummary(out, all)
	switch {
	case err != nil:
		return errors.New("a package failed")
	case !slices.ContainsFunc(all, func(t *test) bool { return t.result == "pass" }):
		return errors.New("no test ran")
	}
	return nil
}

// run starts the binary as a direct child, because the children of one process share the limit
// on nodes (see testkit.CountNodes). Its output goes to a file, so that a process that a crashed
// test has left behind cannot keep the runner waiting.
func (b binary) run() (r result) {
	r.name = b.Dir
	if wd, err := os.Getwd(); err == nil {
		if relative, err := filepath.Rel(wd, b.Dir); err == nil {
			r.name = relative
		}
	}
	log, err := os.Create(b.Path + ".log")
	if err != nil {
		r.err = err
		return r
	}
	defer log.Close()
	command := exec.Command(b.Path, append([]string{"-test.v=test2json"}, b.Args...)...)
	command.Dir, command.Stdout, command.Stderr = b.Dir, log, log
	began := time.Now()
	r.err = command.Run()
	r.took = time.Since(began)
	r.err = errors.Join(r.err, r.readLog(log.Name()))
	return r
}

// readLog divides the output of a test binary among its tests.
func (r *result) readLog(path string) error {
	log, err := os.Open(path)
	if err != nil {
		return err
	}
	defer log.Close()
	convert := exec.Command("go", "tool", "test2json", "-t")
	convert.Stdin = log
	events, err := convert.Output()
	if err != nil {
		return fmt.Errorf("go tool test2json: %w", err)
	}
	return r.readEvents(bytes.NewReader(events))
}
