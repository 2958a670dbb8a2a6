package chaos

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/tests/testkit"
)

// TestMain runs the tests. When the test binary is started as a child process, it acts as
// `hawser serve` or `hawser sim nats-server` instead.
func TestMain(m *testing.M) {
	if len(os.Args) < 3 || strings.HasPrefix(os.Args[1], "-") {
		os.Exit(testkit.Run(m))
	}
	var err error
	switch os.Args[1] {
	case "serve":
		err = serve(strings.TrimPrefix(os.Args[2], "--config="))
	case "nats-server":
		err = ServeNATS(os.Args[2], os.Stdin)
	default:
		err = fmt.Errorf("%s: unknown command", os.Args[1])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func serve(file string) error {
	cfg, err := config.Load(config.Sources{Base: config.Default(), File: file})
	if err != nil {
		return err
	}
	n, err := node.New(cfg, slog.New(slog.NewJSONHandler(os.Stderr, nil)))
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	return n.Run(ctx)
}

// programs returns the Programs for a test run.
func programs(t *testing.T) Programs {
	t.Helper()
	own, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return Programs{Hawser: own, NATS: []string{own, "nats-server"}}
}
