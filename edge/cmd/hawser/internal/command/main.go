package command

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hawser/proto/support/spell"
)

// The exit codes.
const (
	ExitOK     = 0
	ExitFailed = 1 // the command ran and did not succeed
	ExitUsage  = 2 // bad flag, argument or configuration; nothing was done
	// exitConfig is ExitUsage of serve: EX_CONFIG of sysexits.h. Go's runtime ends
	// a process that panics, or that a watchdog aborts, with 2. A supervisor must
	// start that one again, and not one whose configuration cannot work.
	exitConfig = 78
	// ExitRestart is EX_TEMPFAIL: an operator wants the node started again. It is not
	// 0, as some restart policies start only what failed.
	ExitRestart = 75
)

// ServeName is the command that supervisors run.
const ServeName = "serve"

// ExitCode is an error that has been printed already.
type ExitCode int

func (ExitCode) Error() string { return "" }

// usageError marks an error of flags, arguments or configuration.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// Usage marks err as one of flags, arguments or configuration: nothing was done.
func Usage(err error) error { return usageError{err} }

// Usagef is Usage of a new error.
func Usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// IsUsage reports whether err came from Usage.
func IsUsage(err error) bool { return errors.As(err, new(usageError)) }

// Run has the program hawser, with these commands, do what the process's arguments
// say, and returns its exit code. It blocks until the command ends, for serve and dev
// until a signal has drained the node.
func Run(p Process, commands ...*cobra.Command) int {
	ran := false
	root := Root(p, commands...)
	markRun(root, &ran)
	command, err := root.ExecuteContextC(context.Background())
	if err == nil {
		return ExitOK
	}
	for line := range strings.Lines(err.Error()) { // none of an ExitCode
		fmt.Fprintln(p.Stderr, "hawser:", Printable(strings.TrimSuffix(line, "\n")))
	}
	if code := ExitCode(0); errors.As(err, &code) {
		return int(code)
	}
	switch misused := !ran || IsUsage(err); {
	case misused && command.Name() == ServeName:
		return exitConfig // its flags are its configuration
	case misused:
		return ExitUsage
	}
	return ExitFailed
}

// Root is the program hawser with these commands.
func Root(p Process, commands ...*cobra.Command) *cobra.Command {
	root := Group(&cobra.Command{
		Use:   "hawser",
		Short: "A connection fabric: WebSockets for clients, NATS for applications",
		Long: "hawser holds WebSockets for applications that do not want to. Clients connect to it;\n" +
			"applications publish, and read what clients send, with any NATS client.\n\n" +
			"Start with: hawser dev",
	}, commands...)
	root.SilenceUsage, root.SilenceErrors = true, true // Run prints errors, once
	root.SetArgs(dashedIDs(root, longFlags(root, p.Args)))
	root.SetIn(p.Stdin)
	root.SetOut(p.Stdout)
	root.SetErr(p.Stderr)
	root.SetFlagErrorFunc(suggestFlag)
	printUsage := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		cmd.LocalFlags().VisitAll(hideBoolSyntax)
		cmd.InheritedFlags().VisitAll(hideBoolSyntax)
		return printUsage(cmd)
	})
	return root
}

// hideBoolSyntax keeps pflag from appending "[=true|false]" to a switch in the help. pflag
// recognizes a switch by the method IsBoolFlag, which the wrapper lacks.
func hideBoolSyntax(f *pflag.Flag) {
	if f.Value.Type() == "bool" {
		f.Value = struct{ pflag.Value }{f.Value}
	}
}

// Group makes parent a command that only has subcommands: alone it prints its
// help, and a word that is none of them is an error.
func Group(parent *cobra.Command, children ...*cobra.Command) *cobra.Command {
	parent.AddCommand(children...)
	parent.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		return unknownCommand(cmd, args[0])
	}
	parent.Args = cobra.ArbitraryArgs
	return parent
}

func commandNames(parent *cobra.Command) []string {
	var names []string
	for _, child := range parent.Commands() {
		if !child.Hidden {
			names = append(names, child.Name())
		}
	}
	return names
}

// markRun sets ran once a command's own code starts: an error before it is
// cobra's, about flags or arguments.
func markRun(cmd *cobra.Command, ran *bool) {
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			*ran = true
			return run(cmd, args)
		}
	}
	for _, child := range cmd.Commands() {
		markRun(child, ran)
	}
}

// suggestFlag adds the nearest flag to cobra's error about an unknown one. Behind
// a command that there is not, no flag is known: then the command is the mistake.
func suggestFlag(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return err
	}
	if words := cmd.Flags().Args(); cmd.HasSubCommands() && len(words) > 0 {
		return unknownCommand(cmd, words[0])
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	near := spell.Nearest(unknown.GetSpecifiedName(), names)
	switch {
	case near == "" && unknown.GetSpecifiedShortnames() != "" && strings.Contains(cmd.Use, " "):
		return fmt.Errorf("%w: see %s --help; what begins with - and is no flag goes behind --", err, cmd.CommandPath())
	case near == "":
		return fmt.Errorf("%w: see %s --help", err, cmd.CommandPath())
	}
	return fmt.Errorf("%w (did you mean --%s?)", err, near)
}
