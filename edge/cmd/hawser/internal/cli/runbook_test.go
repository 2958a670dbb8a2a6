package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
)

var (
	shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")
	codeBlock  = regexp.MustCompile("(?s)```.*?```")
	inlineCode = regexp.MustCompile("`([^`]+)`")
)

// TestRunbookCheck verifies that the parser used by TestRunbookCommands detects invalid
// command lines.
func TestRunbookCheck(t *testing.T) {
	for line, want := range map[string]string{
		"hawser node drian node-1":                         "unknown command",
		"hawser node drain":                                "accepts 1 arg",
		"hawser node drain node-1 --wiat":                  "unknown flag",
		"hawser node weight node-1 50 # ok":                "",
		`hawser node drain n1 --reason "a b" --wait > log`: "",
		"sudo -u hawser hawser raft inspect dir":           "",
		"hawser node":                                      "want one of its commands",
	} {
		got := parses(hawserWords(line), false)
		hasWrongText := got != nil && !strings.Contains(got.Error(), want)
		if (got == nil) != (want == "") || hasWrongText {
			t.Errorf("%s: got %v, want %q", line, got, want)
		}
	}
}

// hawserWords splits a command line like a shell and returns the arguments to hawser. It
// returns nil if the line runs another program.
func hawserWords(line string) []string {
	word := regexp.MustCompile(`"[^"]*"|\S+`)
	words := word.FindAllString(strings.TrimPrefix(strings.TrimSpace(line), "sudo -u hawser "), -1)
	if len(words) == 0 || words[0] != "hawser" {
		return nil
	}
	args := []string{}
	for _, w := range words[1:] {
		if w == ">" || w == "|" || w == "&&" || w == "#" {
			break
		}
		args = append(args, strings.Trim(w, `"`))
	}
	return args
}

// parses performs all checks that cobra performs before it runs a command. A command group
// without a subcommand is an error, except in prose.
func parses(args []string, prose bool) error {
	cmd, rest, err := command.Root(command.Process{}, newCommands(command.Process{})...).Find(args)
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}
	rest = cmd.Flags().Args()
	switch {
	case cmd.Use != cmd.Name() && len(rest) > 0: // the command takes arguments of its own
	case cmd.HasSubCommands() && len(rest) > 0:
		return fmt.Errorf("unknown command %q of %s", rest[0], cmd.CommandPath())
	case cmd.HasSubCommands() && !prose:
		return fmt.Errorf("%s alone: want one of its commands", cmd.CommandPath())
	case prose && len(rest) == 0 && cmd.Flags().NFlag() == 0:
		return nil // prose may name a command without its arguments
	}
	return cmd.ValidateArgs(rest)
}
