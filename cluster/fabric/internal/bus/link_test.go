package bus

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// TestLinkErrorLevels verifies that a broken connection is logged only at debug level,
// because Outage already reports it.
func TestLinkErrorLevels(t *testing.T) {
	for err, want := range map[error]string{
		&net.OpError{Op: "write", Net: "tcp", Err: syscall.EPIPE}: "level=DEBUG",
		io.ErrClosedPipe: "level=DEBUG",
		errors.New("nats: permissions violation"): "level=ERROR",
	} {
		var out bytes.Buffer
		log := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))
		l := &Link{Name: "data 0", Log: conditions.NewLog(log)}
		l.handleError(nil, nil, err)
		if !strings.Contains(out.String(), want) {
			t.Errorf("%v is told as %q, want %s", err, out.String(), want)
		}
	}
}

// TestOutage verifies that the failure and recovery of all connections is logged as one outage.
// It also verifies that a rejected password is logged immediately, together with the
// configuration keys to change.
func TestOutage(t *testing.T) {
	var out bytes.Buffer
	testkit.Bubble(t, func(t *testing.T) {
		o := NewOutage(conditions.NewLog(slog.New(slog.NewTextHandler(&out, nil))))
		links := []string{"control", "data 0", "data 1"}
		for range 60 {
			for _, link := range links {
				o.markDown(link, errors.New("connection refused"))
			}
			<-time.After(time.Second)
		}
		for _, link := range links {
			o.markUp(link)
		}
		o.markDown("control", fmt.Errorf("dial: %w", nats.ErrAuthorization))
	})
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	for i, want := range []string{"level=WARN msg=\"NATS connection lost\" err=\"connection refused\"",
		"level=INFO msg=\"NATS connection restored\" lasted=1m0s", "nats.user"} {
		if len(lines) != 3 || !strings.Contains(lines[i], want) {
			t.Fatalf("got %s\nwant 3 lines, and in line %d %s", &out, i+1, want)
		}
	}
}
