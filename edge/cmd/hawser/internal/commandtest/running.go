package commandtest

import (
	"bufio"
	"os"
	"strings"
	"sync"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
)

// Running represents a long-running command, such as "hawser serve", that stops when it
// receives a signal.
type Running struct {
	Signals chan<- os.Signal
	Stdout  *bufio.Scanner
	Log     *bufio.Scanner
	Lines   int // number of log lines that Wait discarded

	exit chan int
}

// Start starts a command and waits until it has installed its signal handler.
func (p Program) Start(t *testing.T, environ, args []string) *Running {
	t.Helper()
	notified := make(chan chan<- os.Signal, 1)
	out, stdout := Pipe(t)
	logs, stderr := Pipe(t)
	r := &Running{Stdout: bufio.NewScanner(out), Log: bufio.NewScanner(logs), exit: make(chan int, 1)}
	go func() { // Running.Wait blocks until this goroutine exits
		code := p(command.Process{
			Args: args, Environ: environ, Stdin: strings.NewReader(""), Stdout: stdout, Stderr: stderr,
			Notify: func(c chan<- os.Signal, _ ...os.Signal) { notified <- c },
		})
		stdout.Close()
		stderr.Close()
		r.exit <- code
	}()
	r.Signals = <-notified
	return r
}

// Pipe returns an operating system pipe. Its buffer lets a node write logs without waiting
// for the test to read them.
func Pipe(t *testing.T) (read, write *os.File) {
	t.Helper()
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { read.Close() })
	return read, write
}

// LogLine reads the log and returns the first line that contains the given text.
func (r *Running) LogLine(t *testing.T, text string) string {
	t.Helper()
	for r.Log.Scan() {
		if strings.Contains(r.Log.Text(), text) {
			return r.Log.Text()
		}
	}
	t.Fatalf("the log ended without %q", text)
	return ""
}

// Wait drains standard output and the log, and returns the exit code.
func (r *Running) Wait() int {
	var streams sync.WaitGroup
	streams.Go(func() {
		for r.Stdout.Scan() {
		}
	})
	for r.Log.Scan() {
		r.Lines++
	}
	streams.Wait()
	return <-r.exit
}
