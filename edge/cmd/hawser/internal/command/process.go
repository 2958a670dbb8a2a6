package command

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"syscall"

	"hawser/edge/node/config"
)

// Process holds a command's arguments, environment, standard streams and signals. Commands
// access these resources only through Process, so that tests can replace them.
type Process struct {
	Args    []string // arguments, excluding the program name
	Environ []string // variables in the form NAME=value
	Stdin   io.Reader
	Stdout  io.Writer
	Stderr  io.Writer
	// Notify relays signals to a channel, as signal.Notify does.
	Notify func(chan<- os.Signal, ...os.Signal)
}

// Getenv returns the value of a variable in environ without any quotes that enclose it, or "" if
// the variable is not set.
func Getenv(environ []string, name string) string {
	for _, entry := range environ {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			if name == config.AdminTokenEnv {
				return value // quotes may be part of a secret
			}
			return config.Unquote(value)
		}
	}
	return ""
}

// ErrInterrupted is the cancellation cause of a context from Interruptible when the process
// receives a signal.
var ErrInterrupted = errors.New("interrupted")

// Interruptible returns a context that is canceled with ErrInterrupted on SIGINT or
// SIGTERM.
func (p Process) Interruptible(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	if p.Notify == nil {
		return ctx, func() { cancel(nil) }
	}
	signals := make(chan os.Signal, 1)
	p.Notify(signals, os.Interrupt, syscall.SIGTERM)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		select {
		case <-signals:
			cancel(ErrInterrupted)
		case <-ctx.Done():
		}
	}()
	return ctx, func() { cancel(nil); <-ended }
}
