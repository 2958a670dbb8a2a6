package cli

import (
	"cmp"
	"fmt"
	"maps"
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

The simulator also exits with 2 if a run is inconclusive; see [hawser sim run](../../../sim/COMMANDS.md#hawser-sim-run).

## Admin API flags

The commands marked "admin API" contact a cluster and accept these flags. You can use the admin URL of
any node. If you list several URLs, the command uses one that responds.

`

const toolsIntro = `# Commands of the simulator and the benchmarks

This page is generated from the built-in help. The [command reference](../deploy/manual/reference/commands.md)
has all other commands, and the exit codes.

`

// A referencePage is a generated page. Its value is the path from the repository's root.
type referencePage string

const (
	commandsPage referencePage = "deploy/manual/reference/commands.md"
	toolsPage    referencePage = "sim/COMMANDS.md"
)

// pageOf returns the page that describes a command.
func pageOf(cmd *cobra.Command) referencePage {
	if name := groupOf(cmd).Name(); name == "sim" || name == "bench" {
		return toolsPage
	}
	return commandsPage
}

// groupOf returns the top-level command that contains cmd.
func groupOf(cmd *cobra.Command) *cobra.Command {
	for cmd.Parent() != cmd.Root() {
		cmd = cmd.Parent()
	}
	return cmd
}

// link returns the address of a page as it is written on p. It is empty for p itself.
func (p referencePage) link(to referencePage) string {
	if to == p {
		return ""
	}
	link, _ := filepath.Rel(filepath.Dir(string(p)), string(to)) // both paths are relative
	return filepath.ToSlash(link)
}

// TestCommandReference checks that the command reference matches the built-in help.
func TestCommandReference(t *testing.T) {
	for _, page := range []referencePage{commandsPage, toolsPage} {
		path := filepath.Join("..", "..", "..", "..", "..", string(page))
		got := page.text()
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
			t.Errorf("%s is stale: run go test ./edge/cmd/hawser/internal/cli -run CommandReference -rewrite", page)
		}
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

// text returns the page in Markdown.
func (p referencePage) text() string {
	var b strings.Builder
	root := newRoot()
	admin := &cobra.Command{}
	remote.New(command.Process{}, admin)
	isElsewhere := func(cmd *cobra.Command) bool { return pageOf(cmd) != p }
	if p == toolsPage {
		b.WriteString(toolsIntro)
		p.writeContents(&b, slices.DeleteFunc(slices.Clone(root.Commands()), isElsewhere))
	} else {
		b.WriteString(strings.ReplaceAll(referenceIntro, "~", "`"))
		p.writeContents(&b, root.Commands())
		b.WriteString(strings.ReplaceAll(referenceExitCodes, "~", "`"))
		writeFlags(&b, visibleFlags(admin))
	}
	for _, cmd := range slices.DeleteFunc(visibleCommands(root), isElsewhere) {
		p.writeCommand(&b, cmd, admin.Flags())
	}
	return b.String()
}

// writeContents writes a table with a link to each command.
func (p referencePage) writeContents(b *strings.Builder, commands []*cobra.Command) {
	b.WriteString("| command | description |\n|---|---|\n")
	for _, cmd := range commands {
		if !cmd.Hidden {
			fmt.Fprintf(b, "| [%s](%s#%s) | %s |\n", cmd.CommandPath(), p.link(pageOf(cmd)), anchorOf(cmd), escapeCell(cmd.Short))
		}
	}
}

func anchorOf(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// writeCommand writes the section of one command. The section of a top-level command ends with the flags
// that its subcommands share.
func (p referencePage) writeCommand(b *strings.Builder, cmd *cobra.Command, admin *pflag.FlagSet) {
	group, heading := groupOf(cmd), "###"
	if cmd == group {
		heading = "##"
	}
	fmt.Fprintf(b, "\n%s %s\n", heading, cmd.CommandPath())
	if !cmd.HasSubCommands() && cmd.Use != cmd.Name() { // without arguments, the heading is the synopsis
		fmt.Fprintf(b, "\n```text\n%s\n```\n", strings.TrimSuffix(cmd.UseLine(), " [flags]"))
	}
	p.writeDescription(b, cmp.Or(cmd.Long, cmd.Short+"."))
	if cmd.HasSubCommands() {
		writeSubcommands(b, cmd)
	}

	flags, links := p.ownFlags(cmd, admin)
	shared := p.sharedFlags(group, admin)
	var names []string
	flags = slices.DeleteFunc(flags, func(f *pflag.Flag) bool {
		isShared := slices.ContainsFunc(shared, func(s *pflag.Flag) bool { return flagRow(s) == flagRow(f) })
		if isShared {
			names = append(names, "`--"+f.Name+"`")
		}
		return isShared
	})
	if len(flags) > 0 {
		b.WriteString("\n")
		writeFlags(b, flags)
	}
	if len(names) > 0 {
		links = append(links, fmt.Sprintf("[%s](#%s)", strings.Join(names, ", "), anchorOf(group)))
	}
	if len(links) > 0 {
		fmt.Fprintf(b, "\nShared flags: %s.\n", strings.Join(links, ", "))
	}

	if cmd.Example != "" {
		b.WriteString("\n```sh\n")
		for line := range strings.Lines(cmd.Example) {
			b.WriteString(strings.TrimSpace(line) + "\n")
		}
		b.WriteString("```\n")
	}
	if cmd == group && len(shared) > 0 {
		b.WriteString("\nSeveral subcommands share these flags:\n\n")
		writeFlags(b, shared)
	}
}

// writeSubcommands writes a line with a link to each subcommand.
func writeSubcommands(b *strings.Builder, parent *cobra.Command) {
	var links []string
	for _, cmd := range parent.Commands() {
		if !cmd.Hidden {
			links = append(links, fmt.Sprintf("[%s](#%s)", cmd.Name(), anchorOf(cmd)))
		}
	}
	fmt.Fprintf(b, "\nSubcommands: %s.\n", strings.Join(links, ", "))
}

// ownFlags returns the flags of a command, except for the admin API flags and the flags for configuration
// keys. The links lead to those.
func (p referencePage) ownFlags(cmd *cobra.Command, admin *pflag.FlagSet) (flags []*pflag.Flag, links []string) {
	isAdminFlag := func(f *pflag.Flag) bool {
		shared := admin.Lookup(f.Name)
		return shared != nil && shared.Usage == f.Usage
	}
	keys := config.Keys(config.Default())
	isKeyFlag := func(f *pflag.Flag) bool {
		return slices.ContainsFunc(keys, func(k config.Key) bool { return k.Path == f.Name })
	}
	flags = visibleFlags(cmd)
	if f := cmd.Flags().Lookup("admin"); f != nil && isAdminFlag(f) {
		flags = slices.DeleteFunc(flags, isAdminFlag)
		links = append(links, "[admin API]("+p.link(commandsPage)+"#admin-api-flags)")
	}
	if cmd.Flags().Lookup(keys[0].Path) != nil {
		flags = slices.DeleteFunc(flags, isKeyFlag)
		links = append(links, "[all configuration keys]("+p.link("deploy/manual/reference/configuration.md")+")")
	}
	return flags, links
}

// sharedFlags returns the flags that several subcommands of a group describe in the same way. If a name
// has more than one description, only the most common one is shared.
func (p referencePage) sharedFlags(group *cobra.Command, admin *pflag.FlagSet) []*pflag.Flag {
	uses, shared := map[string]int{}, map[string]*pflag.Flag{}
	for _, cmd := range visibleCommands(group) {
		flags, _ := p.ownFlags(cmd, admin)
		for _, f := range flags {
			row := flagRow(f)
			uses[row]++
			if other := shared[f.Name]; uses[row] > 1 && (other == nil || uses[row] > uses[flagRow(other)]) {
				shared[f.Name] = f
			}
		}
	}
	return slices.SortedFunc(maps.Values(shared), func(a, b *pflag.Flag) int { return strings.Compare(a.Name, b.Name) })
}

// writeDescription writes the long help of a command. Indented paragraphs become code blocks.
func (p referencePage) writeDescription(b *strings.Builder, long string) {
	for paragraph := range strings.SplitSeq(long, "\n\n") {
		switch {
		case paragraph == "":
		case strings.HasPrefix(paragraph, " ") || strings.Contains(paragraph, "\n "):
			fmt.Fprintf(b, "\n```text\n%s\n```\n", paragraph)
		default:
			fmt.Fprintf(b, "\n%s\n", p.linkPages(quotedCommand.ReplaceAllString(escapeText(paragraph), "`$1`")))
		}
	}
}

// quotedCommand matches a command that the help quotes. The reference formats it as code.
var quotedCommand = regexp.MustCompile(`"(hawser [\w -]+)"`)

var pagePath = regexp.MustCompile(`(deploy|sim)/[\w/-]+\.md`)

// linkPages turns the repository paths of Markdown pages into links.
func (p referencePage) linkPages(text string) string {
	return pagePath.ReplaceAllStringFunc(text, func(page string) string {
		return "[" + page + "](" + p.link(referencePage(page)) + ")"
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
	for _, f := range flags {
		b.WriteString(flagRow(f))
	}
}

func flagRow(f *pflag.Flag) string {
	placeholder, usage := pflag.UnquoteUsage(f)
	name := strings.TrimSpace("--" + f.Name + " " + placeholder)
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	value := ""
	if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
		value = " (default: `" + strings.Trim(f.DefValue, "[]") + "`)"
	}
	return fmt.Sprintf("- `%s`: %s%s\n", name, escapeCell(usage), value)
}

var escapeText = strings.NewReplacer("*", `\*`, "<", "&lt;", "[", `\[`).Replace

func escapeCell(text string) string {
	return strings.NewReplacer("|", `\|`, "\n", " ").Replace(escapeText(text))
}
