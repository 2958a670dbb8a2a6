package admin_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
)

// fakeBackups writes a backup of the given size and then returns its error. It accepts only such a
// backup, and only with overwrite.
type fakeBackups struct {
	size int
	err  error
}

func (f fakeBackups) Save(_ context.Context, to io.Writer, _ bool, _ func(string)) error {
	_, err := to.Write(make([]byte, f.size))
	return errors.Join(err, f.err)
}

func (f fakeBackups) Restore(_ context.Context, from io.Reader, r admin.RestoreRequest) (*api.Restored, error) {
	if !r.Overwrite {
		return nil, api.Errorf(api.ReasonPreconditionFailed, "the cluster has data")
	}
	if n, err := io.Copy(io.Discard, from); err != nil || n != int64(f.size) {
		return nil, api.Errorf(api.ReasonInvalid, "received %d bytes: %v", n, err)
	}
	return &api.Restored{Backup: api.Backup{Nodes: []string{}, Streams: []api.BackupStream{}}, DryRun: r.DryRun, Replaced: []string{}, Warnings: []string{}}, nil
}

// TestBackupTransfer sends a backup that exceeds the body limits through a follower.
func TestBackupTransfer(t *testing.T) {
	const size = 8 << 20
	start := func(failure error) func(token string) *adminclient.Client {
		g := newRig(t, func(cfg *admin.Config, deps *admin.Deps) {
			withTokens(cfg, deps)
			cfg.MaxRestoreBytes, deps.Backups = 1<<10, fakeBackups{size, failure}
		}, "n1", "n2")
		return func(token string) *adminclient.Client {
			web := &http.Client{Transport: &http.Transport{ExpectContinueTimeout: patience, DisableKeepAlives: true}}
			c, err := adminclient.New(adminclient.Config{URLs: []string{g.url("n2")}, Token: token, HTTP: web})
			if err != nil {
				t.Fatal(err)
			}
			return c
		}
	}
	wantReason := func(err error, want api.Reason) {
		t.Helper()
		if refused := new(api.Error); !errors.As(err, &refused) || refused.Reason != want {
			t.Errorf("got %v, want the reason %s", err, want)
		}
	}
	as, ctx := start(nil), t.Context()
	var saved bytes.Buffer
	if err := as("admin").Backup(ctx, &saved); err != nil || saved.Len() != size {
		t.Fatalf("got %d bytes and error %v, want %d bytes", saved.Len(), err, size)
	}
	if _, err := as("admin").RestoreBackup(ctx, bytes.NewReader(saved.Bytes()), true); err != nil {
		t.Error(err)
	}
	_, err := as("admin").RestoreBackup(ctx, bytes.NewReader(saved.Bytes()), false)
	wantReason(err, api.ReasonPreconditionFailed)
	_, err = as("operator").RestoreBackup(ctx, bytes.NewReader(saved.Bytes()), true)
	wantReason(err, api.ReasonForbidden)
	wantReason(as("operator").Backup(ctx, io.Discard), api.ReasonForbidden)

	if err := start(api.Errorf(api.ReasonUnavailable, "NATS is down"))("admin").Backup(ctx, io.Discard); err == nil {
		t.Error("a backup that failed after its first bytes looks complete")
	}
}
