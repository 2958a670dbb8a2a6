package command

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// sessionIDLen is the length of a 128-bit session ID in base64url encoding.
const sessionIDLen = 22 // characters

// escapeSessionIDs lets commands accept session IDs that start with '-', which pflag would
// parse as flags. Older releases generated such IDs. If args contains such an ID, all
// positional arguments are moved after "--" in their original order.
func escapeSessionIDs(root *cobra.Command, args []string) []string {
	if !slices.ContainsFunc(args, isDashedID) || slices.Contains(args, "--") {
		return args
	}
	cmd, rest, err := root.Find(args)
	if err != nil || !strings.Contains(cmd.Use, " TENANT ") {
		return args
	}
	words, flags := strings.Fields(cmd.CommandPath())[1:], []string{}
	var others []string
	for i := 0; i < len(rest); i++ {
		switch arg := rest[i]; {
		case isDashedID(arg) || !strings.HasPrefix(arg, "-"):
			others = append(others, arg)
		case takesNext(cmd.Flags(), arg) && i+1 < len(rest):
			flags = append(flags, arg, rest[i+1])
			i++
		default:
			flags = append(flags, arg)
		}
	}
	return slices.Concat(words, flags, []string{"--"}, others)
}

// isDashedID reports whether arg looks like a session ID that starts with '-'.
func isDashedID(arg string) bool {
	if len(arg) != sessionIDLen || arg[0] != '-' {
		return false
	}
	_, err := base64.RawURLEncoding.DecodeString(arg)
	return err == nil
}

// takesNext reports whether arg is a flag that takes the next argument as its value.
func takesNext(flags *pflag.FlagSet, arg string) bool {
	name, long := strings.CutPrefix(arg, "--")
	f := flags.Lookup(name)
	if !long && len(arg) == 2 {
		f = flags.ShorthandLookup(arg[1:])
	}
	return f != nil && f.NoOptDefVal == ""
}

// normalizeSimFlags lets the "sim" commands accept long flags with a single dash, such as
// -seed. It rewrites only flags that the command defines, so -o and misspelled flags behave
// as usual.
func normalizeSimFlags(root *cobra.Command, args []string) []string {
	if len(args) == 0 || args[0] != "sim" {
		return args
	}
	cmd, _, err := root.Find(args)
	if err != nil {
		return args // cobra reports the error later
	}
	long := make([]string, len(args))
	for i, arg := range args {
		long[i] = arg
		name, one := strings.CutPrefix(arg, "-")
		name, _, _ = strings.Cut(name, "=")
		if one && len(name) > 1 && cmd.Flags().Lookup(name) != nil {
			long[i] = "-" + arg
		}
	}
	return long
}
