package state_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/snapshots"
	"hawser/cluster/fabric/streams"
)

// flipBit damages the last occurrence of a text in the blocks of the state stream below dir.
func flipBit(t *testing.T, dir, text string) {
	t.Helper()
	var isFound bool
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.Contains(path, stream) || filepath.Ext(path) != ".blk" {
			return err
		}
		data, err := os.ReadFile(path)
		if at := bytes.LastIndex(data, []byte(text)); at >= 0 {
			data[at+len(text)-1] ^= 1
			isFound, err = true, os.WriteFile(path, data, 0o600)
		}
		return err
	})
	if err != nil || !isFound {
		t.Fatalf("cannot damage %q: %v", text, err)
	}
}

func openEmbedded(t *testing.T, dir string) *node {
	return openNode(t, "a", "", func(c *fabric.Config) { c.Embedded.Listen, c.Embedded.StoreDir = "127.0.0.1:0", dir }).waitReady()
}

// TestUnreadableRecordOfAnEmbeddedServer verifies that the only replica reveals its loss through a new epoch.
func TestUnreadableRecordOfAnEmbeddedServer(t *testing.T) {
	for name, c := range map[string]struct {
		values []string
		text   string
	}{
		"the only record":             {[]string{`"first"`}, "first"},
		"the last record":             {[]string{`"first"`, `"second"`}, "second"},
		"the subject of the only one": {[]string{`"first"`}, subject},
		"the subject of the last one": {[]string{`"first"`, `"second"`}, subject},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			a := openEmbedded(t, dir)
			var epoch string
			for _, value := range c.values {
				epoch = a.write(set("a", value)).Incarnation
			}
			a.expectCode(0, updateIn(0, set("later", "1")))
			a.close()
			flipBit(t, dir, c.text)
			a = openEmbedded(t, dir)
			natstest.Eventually(t, "the channel can be read", func() bool {
				ops, at, err := a.Read(t.Context(), tenant, board, nil)
				if err == nil && at.Incarnation == epoch {
					t.Fatalf("got %v in the same epoch", ops)
				}
				return err == nil
			})
		})
	}
}

func TestUnreadableRecordOfAnExternalServer(t *testing.T) {
	site := newCrashSite(t)
	a := site.open(nil)
	a.write(set("a", `"first"`))
	a.expectCode(0, updateIn(0, set("later", "1")))
	a.close()
	natstest.StopServer(site.server)
	flipBit(t, site.dir, "first")
	site.server = runServer(t, -1, site.dir)
	a = site.open(nil)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan error, 1)
	go func() { _, _, err := a.Read(ctx, tenant, board, nil); result <- err }()
	natstest.Eventually(t, "the read has ended or is retried", func() bool { return len(result) > 0 || a.Stats().Failures > 1 })
	if cancel(); <-result == nil {
		t.Error("the read has succeeded")
	}
}

// TestFailedPageIsAnError denies the reads from any replica, so that only the leader responds.
func TestFailedPageIsAnError(t *testing.T) {
	t.Parallel()
	url := natstest.RunServer(t, -1, func(o *server.Options) {
		o.JetStream, o.StoreDir, o.NoAuthUser = true, t.TempDir(), "node"
		o.Users = []*server.User{{Username: "node", Permissions: &server.Permissions{
			Publish: &server.SubjectPermission{Deny: []string{"$JS.API.DIRECT.GET." + stream}},
		}}}
	}).ClientURL()
	a := openNode(t, "a", url, nil).waitReady()
	a.write(set("a", "1"))
	a.write(set("b", "1"))
	openNode(t, "b", url, nil).waitReady().expectRead("a=1 b=1")
	for name, err := range map[string]error{
		"sweep":      a.Sweep(time.Now()),
		"relocation": a.Relocate(0, time.Now()),
		"survey":     a.Survey(),
		"floors":     a.SweepFloors(0),
	} {
		if err == nil {
			t.Errorf("%s: got no error", name)
		}
	}
}

// TestBackupOmitsNoRecordSilently verifies that a backup fails, unless an embedded server has reported the loss first.
func TestBackupOmitsNoRecordSilently(t *testing.T) {
	for _, isEmbedded := range []bool{true, false} {
		t.Run(fmt.Sprint("embedded: ", isEmbedded), func(t *testing.T) {
			site, dir := newCrashSite(t), t.TempDir()
			open := func() *node {
				if !isEmbedded {
					return site.open(nil)
				}
				return openEmbedded(t, dir)
			}
			a := open()
			epoch := a.write(set("a", `"first"`)).Incarnation
			a.expectCode(0, updateIn(0, set("later", "1")))
			a.close()
			natstest.StopServer(site.server)
			flipBit(t, map[bool]string{true: dir, false: site.dir}[isEmbedded], "first")
			site.server = runServer(t, -1, site.dir)
			a = open()
			connection := natstest.Connect(t, a.fabric.URL())
			store, err := snapshots.New(connection, connection.Close, "hw", "", nil)
			a.check(err)
			defer store.Close()
			_, err = store.Save(t.Context(), stream, io.Discard)
			if !isEmbedded {
				if !errors.Is(err, streams.ErrUnreadable) {
					t.Errorf("got %v, want %v", err, streams.ErrUnreadable)
				}
				return
			}
			a.check(err)
			natstest.Eventually(t, "the epoch has ended", func() bool { return a.fabric.Streams()[0].Epoch != epoch })
		})
	}
}
