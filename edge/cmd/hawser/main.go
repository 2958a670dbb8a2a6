// Command hawser runs a hawser node and provides the tools to manage a cluster. Package cli
// lists the subcommands.
package main

import (
	"os"
	"os/signal"

	"hawser/edge/cmd/hawser/internal/cli"
	"hawser/edge/cmd/hawser/internal/command"
)

func main() {
	os.Exit(cli.Main(command.Process{
		Args:    os.Args[1:],
		Environ: os.Environ(),
		Stdin:   os.Stdin,
		Stdout:  os.Stdout,
		Stderr:  os.Stderr,
		Notify:  signal.Notify,
	}))
}
