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

// Exit codes.
const (
	ExitOK     = 0
	ExitFailed = 1 // the command ran and failed
	ExitUsage  = 2 // invalid flag, argument or configuration; nothing was changed
	// exitConfig (EX_CONFIG in sysexits.h) is the exit code of "hawser serve" for an
	// invalid configuration. The usual code, 2, would be ambiguous, because the Go runtime
	// also exits with 2 after a panic or a watchdog abort. A supervisor should restart the
	// process after a crash, but not after a configuration error.
	exitConfig = 78
	// ExitRestart (EX_TEMPFAIL) indicates that an operator requested a restart. It is
	// nonzero because some supervisors restart a process only if it has failed.
	ExitRestart = 75
)

// ServeName is the name of the command that runs a node.
const ServeName = "serve"

// ExitCode is an error that sets the exit code without printing a message.
type ExitCode int

func (ExitCode) Error() string { return "" }

// usageError marks an error in flags, arguments or configuration.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// Usage marks err as an error in flags, arguments or configuration. Use it only if the
// command has not changed anything.
func Usage(err error) error { return usageError{err} }

// Usagef is like Usage, but formats a new error.
func Usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// IsUsage reports whether err was created by Usage or Usagef.
func IsUsage(err error) bool { return errors.As(err, new(usageError)) }

// Run executes the command selected by p.Args, prints any error, and returns the exit code.
// It blocks until the command finishes. The "serve" and "dev" commands finish when the node
// has drained after a signal.
func Run(p Process, commands ...*cobra.Command) int {
	ran := false
	root := Root(p, commands...)
	markRun(root, &ran)
	command, err := root.ExecuteContextC(context.Background())
	if err == nil {
		return ExitOK
	}
	if !ran && strings.Contains(err.Error(), " arg(s), ") { // cobra's message does not name the arguments
		err = fmt.Errorf("wrong number of arguments; usage: %s", command.UseLine())
	}
	for line := range strings.Lines(err.Error()) { // an ExitCode has an empty message
		fmt.Fprintln(p.Stderr, "hawser:", Printable(strings.TrimSuffix(line, "\n")))
	}
	if code := ExitCode(0); errors.As(err, &code) {
		return int(code)
	}
	switch misused := !ran || IsUsage(err); {
	case misused && command.Name() == ServeName:
		return exitConfig // a flag error is a configuration error, because the flags of "hawser serve" are configuration keys
	case misused:
		return ExitUsage
	}
	return ExitFailed
}

// Root returns the root command with the given subcommands.
func Root(p Process, commands ...*cobra.Command) *cobra.Command {
	root := Group(&cobra.Command{
		Use:   "hawser",
		Short: "A clustered WebSocket server",
		Long: "hawser is a clustered WebSocket server that manages client connections for your backend. Clients\n" +
			"connect to hawser. Your backend publishes and receives messages through NATS, HTTP or gRPC.\n\n" +
			"To get started, run: hawser dev",
	}, commands...)
	root.SilenceUsage, root.SilenceErrors = true, true // the Run function prints errors itself
	root.SetArgs(p.Args)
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

// hideBoolSyntax stops pflag from appending "[=true|false]" to a boolean flag in the help.
// It wraps the value to hide the IsBoolFlag method, which pflag checks for.
func hideBoolSyntax(f *pflag.Flag) {
	if f.Value.Type() == "bool" {
		f.Value = struct{ pflag.Value }{f.Value}
	}
}

// Group turns the parent command into a container for the given subcommands. When run
// without arguments, the parent prints its help. An unknown subcommand is an error.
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

// markRun wraps each command so that it sets *ran when it starts. Any error that occurs
// before a command starts is a flag or argument error from cobra.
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

// suggestFlag adds the most similar valid flag to cobra's error about an unknown flag. If
// the flag follows an unknown subcommand, suggestFlag reports the unknown subcommand
// instead.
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
		return fmt.Errorf("%w; see %s --help (put -- before arguments that start with a dash)", err, cmd.CommandPath())
	case near == "":
		return fmt.Errorf("%w; see %s --help", err, cmd.CommandPath())
	}
	return fmt.Errorf("%w (did you mean --%s?)", err, near)
}
