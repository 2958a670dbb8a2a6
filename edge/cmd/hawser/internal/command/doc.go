// Package command provides the code that all hawser subcommands share. It parses the
// arguments, gives access to the environment, and converts errors to messages and exit
// codes. [Sources] loads the node configuration, and [Output] implements the -o flag.
//
// The package also formats table values consistently. [Printable] and [Lines] escape text
// from clients, backends and servers so that it cannot control the terminal.
//
// Package remote connects commands to a cluster, and package cli assembles the commands.
//
// # Goroutines
//
// [Process.Interruptible] runs one goroutine, which waits for a signal until its context is
// done.
//
// # Exit codes
//
// The exit code is 0 on success, which includes a node that stops after draining. It is 1
// if the command ran and failed. It is 2 if a flag, an argument or the configuration is
// invalid. Nothing has been changed in that case. "hawser serve" uses 78 instead of 2, and
// 75 to request a restart. The "sim" commands have additional exit codes.
package command
