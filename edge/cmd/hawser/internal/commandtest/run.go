package commandtest

import (
	"bytes"
	"strings"

	"hawser/edge/cmd/hawser/internal/command"
)

// Program is the entry point of hawser or of a subset of its commands.
type Program func(command.Process) int

// Result holds the exit code and output of a command.
type Result struct {
	Code           int
	Stdout, Stderr string
}

// Run runs the program with the given arguments. Any leading arguments that start with
// HAWSER_ are passed as environment variables instead.
func (p Program) Run(words ...string) Result {
	var environ []string
	for len(words) > 0 && strings.HasPrefix(words[0], "HAWSER_") {
		environ, words = append(environ, words[0]), words[1:]
	}
	var out, errs bytes.Buffer
	code := p(command.Process{Args: words, Environ: environ, Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs})
	return Result{code, out.String(), errs.String()}
}
