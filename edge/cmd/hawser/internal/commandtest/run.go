package commandtest

import (
	"bytes"
	"regexp"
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

// Run runs the program with the given arguments. Any leading arguments of the form
// NAME=value are passed as environment variables instead.
func (p Program) Run(words ...string) Result {
	var environ []string
	for len(words) > 0 && variable.MatchString(words[0]) {
		environ, words = append(environ, words[0]), words[1:]
	}
	var out, errs bytes.Buffer
	code := p(command.Process{Args: words, Environ: environ, Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs})
	return Result{code, out.String(), errs.String()}
}

var variable = regexp.MustCompile(`^(HAWSER_|[A-Z_]+=)`)
