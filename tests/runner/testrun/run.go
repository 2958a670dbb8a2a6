package testrun

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// packagesAtOnce is larger than the number of CPUs of a small machine, because tests spend most
// of their time waiting for elections and timeouts. With more than three packages on two CPUs,
// however, the nodes under test miss their own deadlines.
const packagesAtOnce = 3

// Binary is a test binary with its working directory and arguments.
type Binary struct {
	Path, Dir string
	Args      []string
	Environ   []string // extra environment variables, as NAME=value
}

// RunAll runs the binaries in order, a few at a time. It calls ended for each of them, but never
// concurrently.
func RunAll(binaries []Binary, ended func(Binary, *Result)) {
	var (
		group errgroup.Group
		mu    sync.Mutex
	)
	group.SetLimit(packagesAtOnce)
	for _, b := range binaries {
		group.Go(func() error {
			r := b.run()
			mu.Lock()
			defer mu.Unlock()
			ended(b, r)
			return nil
		})
	}
	_ = group.Wait() // errors are part of the results
}

// run starts the binary as a direct child, because the children of one process share the limit
// on nodes (see testkit.CountNodes). Its output goes to a file, so that a process that a crashed
// test has left behind cannot keep the runner waiting.
func (b Binary) run() *Result {
	r := &Result{name: b.Dir}
	if wd, err := os.Getwd(); err == nil {
		if relative, err := filepath.Rel(wd, b.Dir); err == nil {
			r.name = relative
		}
	}
	log, err := os.Create(b.Path + ".log")
	if err != nil {
		r.Err = err
		return r
	}
	defer log.Close()
	command := exec.Command(b.Path, append([]string{"-test.v=test2json"}, b.Args...)...)
	command.Dir, command.Stdout, command.Stderr = b.Dir, log, log
	command.Env = append(command.Environ(), b.Environ...)
	began := time.Now()
	r.Err = command.Run()
	r.took = time.Since(began)
	r.Err = errors.Join(r.Err, r.readLog(log.Name()))
	return r
}

// readLog divides the output of a test binary among its tests.
func (r *Result) readLog(path string) error {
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
