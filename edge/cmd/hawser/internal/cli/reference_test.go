package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
	"hawser/edge/node/config"
)

const referenceIntro = `# Command reference

This page describes every hawser command. It is generated from the built-in help, which you can
read with ~hawser COMMAND --help~. To set up shell completion, run ~hawser completion --help~.

Most management commands use the admin API of a running node. See [Admin API flags](#admin-api-flags)
for how to connect, and [Exit codes](#exit-codes) if you call hawser from a script.

`

const referenceExitCodes = `
## Exit codes

| code | meaning |
|---|---|
| 0 | The command succeeded. A node also exits with 0 after a graceful shutdown. |
| 1 | The command ran and failed, or a check such as ~doctor~ found a problem. |
| 2 | A flag, an argument or the configuration is invalid, and nothing was changed. A crash also exits with 2. |
| 3 | Simulator only: a run missed a budget. |
| 4 | Simulator only: a run that should be deterministic was not reproducible. |
| 75 | ~serve~ only: ~hawser cluster restart~ stopped the node, and the supervisor should restart it. |
| 78 | ~serve~ only: a flag or the configuration is invalid, or the node was removed from the cluster. A restart will not help. |

The simulator also exits with 2 if a run is inconclusive; see [hawser sim run](#hawser-sim-run).

## Admin API flags

All commands that contact a cluster accept these flags. You can use the admin URL of any node. If you
list several URLs, the command uses one that responds.

`

// TestCommandReference checks that the command reference matches the built-in help.
func TestCommandReference(t *testing.T) {
	path := filepath.Join("..", "..", "..", "..", "..", "deploy", "manual", "reference", "commands.md")
	got := commandReference()
	if *rewrite {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s is stale: run go test ./edge/cmd/hawser/internal/cli -run CommandReference -rewrite", path)
	}
}

// TestHelpExamples checks that the examples in the help use valid commands and flags.
func TestHelpExamples(t *testing.T) {
	for _, cmd := range visibleCommands(newRoot()) {
		for line := range strings.Lines(cmd.Example) {
			line, _, _ = strings.Cut(line, " < ")
			if words := hawserWords(line); words != nil {
				if err := parses(words, false); err != nil {
					t.Errorf("%s: %v", strings.TrimSpace(line), err)
				}
			}
		}
	}
}

func newRoot() *cobra.Command {
	return command.Root(command.Process{}, newCommands(command.Process{})...)
}

// visibleCommands returns the descendants of parent that are not hidden, depth first.
func visibleCommands(parent *cobra.Command) (all []*cobra.Command) {
	for _, cmd := range parent.Commands() {
		if !cmd.Hidden {
			all = append(append(all, cmd), visibleCommands(cmd)...)
		}
	}
	return all
}

// commandReference returns the command reference in Markdown.
func commandReference() string {
	var b strings.Builder
	root := newRoot()
	b.WriteString(strings.ReplaceAll(referenceIntro, "~", "`"))
	writeContents(&b, root)
	b.WriteString(strings.ReplaceAll(referenceExitCodes, "~", "`"))
	admin := &cobra.Command{}
	remote.New(command.Process{}, admin)
	writeFlags(&b, visibleFlags(admin))
	for _, cmd := range visibleCommands(root) {
		writeCommand(&b, cmd, admin.Flags())
	}
	return b.String()
}

// writeContents writes a table with a link to each subcommand of parent.
func writeContents(b *strings.Builder, parent *cobra.Command) {
	b.WriteString("| command | description |\n|---|---|\n")
	for _, cmd := range parent.Commands() {
		if path := cmd.CommandPath(); !cmd.Hidden {
			fmt.Fprintf(b, "| [%s](#%s) | %s |\n", path, strings.ReplaceAll(path, " ", "-"), escapeCell(cmd.Short))
		}
	}
}

// writeCommand writes the section of one command. It replaces the admin API flags and the flags
// for configuration keys with links.
func writeCommand(b *strings.Builder, cmd *cobra.Command, admin *pflag.FlagSet) {
	heading := "###"
	if cmd.Parent() == cmd.Root() {
		heading = "##"
	}
	fmt.Fprintf(b, "\n%s %s\n\n%s.\n", heading, cmd.CommandPath(), escapeText(cmd.Short))
	if !cmd.HasSubCommands() {
		fmt.Fprintf(b, "\n```text\n%s\n```\n", cmd.UseLine())
	}
	writeDescription(b, strings.TrimPrefix(cmd.Long, cmd.Short+".\n\n"))
	if cmd.HasSubCommands() {
		b.WriteString("\n")
		writeContents(b, cmd)
	}

	isAdminFlag := func(f *pflag.Flag) bool {
		shared := admin.Lookup(f.Name)
		return shared != nil && shared.Usage == f.Usage
	}
	keys := config.Keys(config.Default())
	isKeyFlag := func(f *pflag.Flag) bool {
		return slices.ContainsFunc(keys, func(k config.Key) bool { return k.Path == f.Name })
	}
	flags, note := visibleFlags(cmd), ""
	if f := cmd.Flags().Lookup("admin"); f != nil && isAdminFlag(f) {
		flags, note = slices.DeleteFunc(flags, isAdminFlag), "This command accepts the [admin API flags](#admin-api-flags)."
	}
	if cmd.Flags().Lookup(keys[0].Path) != nil {
		flags, note = slices.DeleteFunc(flags, isKeyFlag), "The [configuration reference](configuration.md) describes the flags for all configuration keys."
	}
	if len(flags) > 0 {
		b.WriteString("\n")
		writeFlags(b, flags)
	}
	if note != "" {
		fmt.Fprintf(b, "\n%s\n", note)
	}

	if cmd.Example != "" {
		b.WriteString("\n```sh\n")
		for line := range strings.Lines(cmd.Example) {
			b.WriteString(strings.TrimSpace(line) + "\n")
		}
		b.WriteString("```\n")
	}
}

// writeDescription writes the long help of a command. Indented paragraphs become code blocks.
func writeDescription(b *strings.Builder, long string) {
	for paragraph := range strings.SplitSeq(long, "\n\n") {
		switch {
		case paragraph == "":
		case strings.HasPrefix(paragraph, " ") || strings.Contains(paragraph, "\n "):
			fmt.Fprintf(b, "\n```text\n%s\n```\n", paragraph)
		default:
			fmt.Fprintf(b, "\n%s\n", linkPages(quotedCommand.ReplaceAllString(escapeText(paragraph), "`$1`")))
		}
	}
}

// quotedCommand matches a command that the help quotes. The reference formats it as code.
var quotedCommand = regexp.MustCompile(`"(hawser [\w -]+)"`)

var pagePath = regexp.MustCompile(`deploy/[\w/-]+\.md`)

// linkPages turns the repository paths of Markdown pages into links.
func linkPages(text string) string {
	return pagePath.ReplaceAllStringFunc(text, func(page string) string {
		link, _ := filepath.Rel("deploy/manual/reference", page) // both paths are relative
		return "[" + page + "](" + filepath.ToSlash(link) + ")"
	})
}

func visibleFlags(cmd *cobra.Command) (flags []*pflag.Flag) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			flags = append(flags, f)
		}
	})
	return flags
}

func writeFlags(b *strings.Builder, flags []*pflag.Flag) {
	b.WriteString("| flag | default | description |\n|---|---|---|\n")
	for _, f := range flags {
		placeholder, usage := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + placeholder)
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		value := ""
		if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
			value = "`" + strings.Trim(f.DefValue, "[]") + "`"
		}
		fmt.Fprintf(b, "| `%s` | %s | %s |\n", strings.ReplaceAll(name, "|", `\|`), value, escapeCell(usage))
	}
}

var escapeText = strings.NewReplacer("*", `\*`, "<", "&lt;", "[", `\[`).Replace

func escapeCell(text string) string {
	return strings.NewReplacer("|", `\|`, "\n", " ").Replace(escapeText(text))
}
