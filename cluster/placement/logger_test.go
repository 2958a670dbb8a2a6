package placement

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"hawser/proto/support/conditions"
)

func TestLogger(t *testing.T) {
	var out bytes.Buffer
	handler := slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}})
	log := newRaftLog(conditions.NewLog(slog.New(handler))).Named("net").With("peer", "n2")
	log.Warn("found temporary snapshot", "name", "1-2-3.tmp", "odd")
	log.Warn("found temporary snapshot", "name", "1-2-3.tmp")
	log.Error("failed to take snapshot", "error", errors.New("input/output error"), "of", hclog.Fmt("%d of %d", 1, 2))
	log.Error("failed to take snapshot", "error", errors.New("no space left on device"))
	log.Info("entering follower state")
	log.Error("failed to decode incoming command")
	log.Warn("rejecting vote request since we have a leader", "from", "n3")
	log.Error("failed to get log", "index", 26, "error", raft.ErrLogNotFound)
	log.Error("failed to get log", "index", 26, "error", errors.New("input/output error"))
	log.Error("failed to install snapshot", "peer", "n3", "error", errors.New("broken pipe"))
	log.Trace("not shown")
	log.StandardLogger(nil).Print("a line")
	want := []string{
		`level=WARN msg="raft.net: found temporary snapshot" peer=n2 name=1-2-3.tmp`,
		`level=DEBUG msg="raft.net: found temporary snapshot" peer=n2 name=1-2-3.tmp times=2`,
		`level=ERROR msg="raft.net: failed to take snapshot" peer=n2 err="input/output error" of="1 of 2"`,
		`level=ERROR msg="raft.net: failed to take snapshot" peer=n2 err="no space left on device" times=2`,
		`level=DEBUG msg="raft.net: entering follower state" peer=n2`,
		`level=DEBUG msg="raft.net: failed to decode incoming command" peer=n2`,
		`level=DEBUG msg="raft.net: rejecting vote request since we have a leader" peer=n2 from=n3`,
		`level=DEBUG msg="raft.net: failed to get log" peer=n2 index=26 err="log not found"`,
		`level=ERROR msg="raft.net: failed to get log" peer=n2 index=26 err="input/output error"`,
		`level=DEBUG msg="raft.net: failed to install snapshot" peer=n2 peer=n3 err="broken pipe"`,
		`level=DEBUG msg="raft.net: a line\n" peer=n2`,
	}
	if got := strings.TrimSpace(out.String()); got != strings.Join(want, "\n") {
		t.Errorf("got\n%s\nwant\n%s", got, strings.Join(want, "\n"))
	}
	if log.IsTrace() || !log.IsDebug() || !log.IsInfo() || !log.IsWarn() || !log.IsError() || log.Name() != "raft.net" || len(log.ImpliedArgs()) != 2 {
		t.Error("levels, name or arguments are wrong")
	}
}
