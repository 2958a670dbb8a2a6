package admin

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
)

// Backups writes and restores backups of the cluster's data. Its methods are called on the leader.
// Any error other than an *api.Error is reported to the caller as an internal error.
type Backups interface {
	// Save writes a backup, with or without the node-wide secrets. Before it writes, it calls warn for
	// each kind of stream that the backup omits.
	Save(ctx context.Context, to io.Writer, withSecrets bool, warn func(string)) error
	// Restore verifies a backup and restores it.
	Restore(ctx context.Context, from io.Reader, r RestoreRequest) (*api.Restored, error)
}

// RestoreRequest holds the options of a restore.
type RestoreRequest struct {
	Overwrite bool // existing data may be replaced
	DryRun    bool
	Settings  string // api.RestoreSettings, api.KeepSettings or ""
	Author    string
}

var backupOperations = []operation{
	{id: "createBackup", method: http.MethodPost, path: "/v1/backup", role: access.Admin, place: onLeader, tag: "backup", long: true,
		summary: "Download a backup of history, state channels, the journal, blocks, tenants and cluster settings. " +
			"Hawser-Warning headers name the streams that it omits.",
		query: []parameter{{name: "secrets", kind: "boolean", text: "If 1, include the node-wide secrets. The caller must then encrypt the backup."}},
		media: mediaSnapshot, serve: (*Server).createBackup},
	{id: "restoreBackup", method: http.MethodPost, path: "/v1/restore", role: access.Admin, place: onLeader, tag: "backup", long: true, dry: true, unlimited: true,
		summary: "Verify a backup and restore it. Cluster membership does not change.",
		query: []parameter{
			{name: "overwrite", kind: "boolean", text: "If 1, replace existing data. Otherwise, the request fails with status 412 if it would replace any."},
			{name: "settings", kind: "string", enum: []string{api.RestoreSettings, api.KeepSettings},
				text: "Whether to restore the shared settings in the backup or to keep those of the cluster. " +
					"By default they are kept, but the request fails with status 409 if the backup has secrets and other settings."},
		},
		inputMedia: mediaSnapshot, output: api.Restored{}, serve: (*Server).restoreBackup},
}

// transferPatience is how long the transfer of a backup may make no progress. A transfer has no
// other time limit.
const transferPatience = 2 * time.Minute

// headerWarning names streams that a backup omits, for callers that do not read the backup's manifest.
const headerWarning = "Hawser-Warning"

var errNoBackups = api.Errorf(api.ReasonUnsupported, "backups are not available on this node")

func (s *Server) createBackup(c *call) (any, error) {
	if s.deps.Backups == nil {
		return nil, errNoBackups
	}
	t := c.beginTransfer()
	defer t.end()
	withSecrets, _ := strconv.ParseBool(c.param("secrets")) // checkQuery has validated the value
	c.detail = map[string]any{"secrets": withSecrets}
	warn := func(text string) { c.w.Header().Add(headerWarning, text) }
	err := s.deps.Backups.Save(c.r.Context(), t, withSecrets, warn)
	if err != nil && c.wrote {
		c.finish(nil, err)
		_ = t.control.Flush()       // the backup ends with the error message
		panic(http.ErrAbortHandler) // a truncated backup must not look complete
	}
	return nil, err
}

func (s *Server) restoreBackup(c *call) (any, error) {
	if s.deps.Backups == nil {
		return nil, errNoBackups
	}
	overwrite, _ := strconv.ParseBool(c.param("overwrite")) // checkQuery has validated the value
	r := RestoreRequest{Overwrite: overwrite, DryRun: c.dryRun(), Settings: c.param("settings"), Author: c.actor.Name}
	detail := map[string]any{"overwrite": overwrite, "settings": r.Settings}
	c.detail = detail
	t := c.beginTransfer()
	defer t.end()
	done, err := s.deps.Backups.Restore(c.r.Context(), t, r)
	if err != nil {
		_, _ = io.Copy(io.Discard, t) // a client that is still sending would see a broken connection instead of the error
		return nil, err
	}
	detail["backup_created"] = done.Backup.Created
	return done, nil
}

// A transfer reads the request body or writes the response body. It fails if the caller stalls or
// the server is closed. Errors from setting deadlines are ignored, because test recorders do not
// support them.
type transfer struct {
	c       *call
	control *http.ResponseController
	end     func()
	failed  error // the first error of Read
}

func (c *call) beginTransfer() *transfer {
	t := &transfer{c: c, control: http.NewResponseController(c.w)}
	interrupted := make(chan struct{})
	stop := context.AfterFunc(c.s.lifetime, func() {
		defer close(interrupted)
		_ = t.control.SetReadDeadline(time.Now())
		_ = t.control.SetWriteDeadline(time.Now())
	})
	t.end = func() {
		if !stop() {
			<-interrupted // the response must not be used after the handler has returned
		}
	}
	return t
}

// stopped returns an error if the server is closed, or the caller has left or lost its access.
func (t *transfer) stopped() error {
	return cmp.Or(context.Cause(t.c.s.lifetime), context.Cause(t.c.r.Context()))
}

func (t *transfer) Read(p []byte) (n int, err error) {
	if t.failed != nil {
		return 0, t.failed
	}
	_ = t.control.SetReadDeadline(time.Now().Add(transferPatience))
	defer func() {
		if err == nil || err == io.EOF {
			_ = t.control.SetReadDeadline(time.Time{})
		}
	}()
	if t.failed = t.stopped(); t.failed == nil {
		n, t.failed = t.c.r.Body.Read(p)
	}
	return n, t.failed
}

func (t *transfer) Write(p []byte) (int, error) {
	if !t.c.wrote {
		t.c.wrote = true
		t.c.w.Header().Set("Content-Type", mediaSnapshot)
		t.c.w.Header().Set("Content-Disposition", `attachment; filename="hawser.backup"`)
	}
	_ = t.control.SetWriteDeadline(time.Now().Add(transferPatience))
	defer func() { _ = t.control.SetWriteDeadline(time.Time{}) }()
	if err := t.stopped(); err != nil {
		return 0, err
	}
	return t.c.w.Write(p)
}
