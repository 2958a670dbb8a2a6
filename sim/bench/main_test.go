package bench

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/tests/testkit"
)

// TestMain runs the tests and fails if they leak goroutines. The test binary also serves as
// the child process that the tests launch: `serve` runs a real node, and `bench bare-gws`
// runs the comparison server.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		if err := program(os.Args[1], os.Args[2:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	settleQuiet = 200 * time.Millisecond // measurements of a test binary are meaningless anyway
	os.Exit(testkit.Run(m))
}

func program(name string, args []string) error {
	switch name {
	case "serve":
		return serveNode(args)
	case "bench":
		command := Command()
		command.SetArgs(args)
		return command.Execute()
	}
	return fmt.Errorf("no program %q", name)
}

// serveNode is the equivalent of `hawser serve`. Flags must have the form --key=value.
func serveNode(args []string) error {
	flags := make(map[string]string)
	for _, arg := range args {
		key, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		flags[key] = value
	}
	file := flags["config"]
	delete(flags, "config")
	cfg, err := config.Load(config.Sources{Base: config.Default(), File: file, Flags: flags})
	if err != nil {
		return err
	}
	n, err := node.New(cfg, slog.New(slog.NewJSONHandler(os.Stderr, nil)))
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return n.Run(ctx)
}
