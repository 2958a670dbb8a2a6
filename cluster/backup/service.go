package backup

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/nodecall"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	"hawser/proto/textfile"
)

// lastBackupFile, in the data directory, holds the time of the last backup that this node wrote.
const lastBackupFile = "last-backup"

// Access stores the access lists of a node.
type Access interface {
	// Export returns all entries.
	Export() Lists
	// Merge adds entries, unless the node has newer ones for the same users or sessions.
	Merge(ctx context.Context, l Lists)
	// FetchFrom merges the lists of another node, and reports whether it received all of them.
	FetchFrom(ctx context.Context, node string) bool
}

// Deps holds the settings and components of a node that a Service uses.
type Deps struct {
	Node, Cluster, Prefix, Version string
	DataDir                        string

	Fabric   *fabric.Fabric
	Hold     *Hold // fabric.Config.Reconcile must report false while it is active
	View     func() *ring.View
	Group    *placement.Group // nil unless the node is a member of the Raft group
	Access   Access
	Settings Settings
	Log      *slog.Logger
	// CheckDrain returns an error if the node is draining.
	CheckDrain func() error

	// The remaining fields are used only if Journal is not nil.
	Journal *journal.Journal
	Marks   *journal.Marks // may be nil
	// RenewSegment makes the node record its connections in a new journal segment, with an
	// incarnation number greater than the given one.
	RenewSegment func(ctx context.Context, after uint64) error
	// PauseWebhooks stops this node from sending journal events until resume is called.
	PauseWebhooks func(ctx context.Context) (resume func(), err error)
}

// A Service writes and restores backups while its node is the leader, and takes part in the
// restores that another node runs. It is safe for concurrent use.
type Service struct {
	// Immutable after Open.
	Deps
	lifetime context.Context
	cancel   context.CancelCauseFunc
	unlisten func()
	steps    chan struct{} // semaphore for the steps being handled; never closed
	running  sync.WaitGroup

	mu     sync.Mutex
	closed bool
	busy   string // "backup" or "restore" while one runs on this node
	stats  Stats
	heldBy string // the restore for which this node holds the streams

	renewing   sync.Mutex
	renewedFor string // the last restore for which the journal segment was renewed; guarded by renewing
}

// Stats describes the backups and restores that this node has run.
type Stats struct {
	// Start time of the last complete backup that this node wrote as the leader, as a Unix timestamp, or 0 if there is
	// none. Use the maximum across all nodes.
	LastBackup time.Time `metric:"hawser_node_backup_last_success_timestamp_seconds"`
	// Number of complete backups that this node has written.
	Backups uint64 `metric:"hawser_node_backups_total"`
	// Number of backups that failed on this node.
	FailedBackups uint64 `metric:"hawser_node_backup_errors_total"`
	// Number of backups that this node has restored.
	Restores uint64 `metric:"hawser_node_restores_total"`
	// Number of restores that failed on this node after the backup had been verified and accepted.
	FailedRestores uint64 `metric:"hawser_node_restore_errors_total"`
}

var errStopping = errors.New("the node is stopping")

// Open returns a Service that listens for the steps of restores.
func Open(d Deps) (s *Service, err error) {
	s = &Service{Deps: d, steps: make(chan struct{}, maxSteps)}
	if text, err := os.ReadFile(filepath.Join(d.DataDir, lastBackupFile)); err == nil {
		s.stats.LastBackup, _ = time.Parse(time.RFC3339, strings.TrimSpace(string(text))) // a damaged file counts as no backup
	}
	s.lifetime, s.cancel = context.WithCancelCause(context.Background())
	if s.unlisten, err = d.Fabric.Listen(nodecall.Subject(stepCall, d.Node), "", s.receiveStep); err != nil {
		s.cancel(err)
		return nil, err
	}
	return s, nil
}

// Close interrupts any backup or restore and waits for it to end.
func (s *Service) Close() {
	s.unlisten()
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.cancel(errStopping)
	s.running.Wait()
}

// Stats returns the current statistics.
func (s *Service) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats
}

// Busy returns "backup" or "restore" if this node is running or taking part in one, and "" otherwise.
func (s *Service) Busy() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.currentTask()
}

// currentTask implements Busy. The caller must hold mu.
func (s *Service) currentTask() string {
	if s.busy == "" && s.Hold.IsActive() {
		return "restore"
	}
	return s.busy
}

// begin reserves the node for a backup or a restore. The returned context also ends with Close.
func (s *Service) begin(ctx context.Context, task string) (_ context.Context, end func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	other := s.currentTask()
	if task == "restore" {
		other = s.busy // a restore waits for the hold of an interrupted one to expire
	}
	switch {
	case s.closed:
		return nil, nil, api.Errorf(api.ReasonUnavailable, "%v", errStopping)
	case s.Group == nil:
		return nil, nil, api.Errorf(api.ReasonUnsupported, "%s is not a member of the Raft group", s.Node)
	case other != "":
		return nil, nil, api.Errorf(api.ReasonTooManyRequests, "a %s is already running; wait until it has finished", other)
	}
	s.busy = task
	s.running.Add(1)
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(s.lifetime, func() { cancel(errStopping) })
	return ctx, func() {
		stop()
		cancel(nil)
		s.update(func() { s.busy = "" })
		s.running.Done()
	}, nil
}

func (s *Service) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *Service) recordBackup(started time.Time) {
	s.update(func() { s.stats.LastBackup, s.stats.Backups = started, s.stats.Backups+1 })
	if err := textfile.Replace(filepath.Join(s.DataDir, lastBackupFile), []byte(started.Format(time.RFC3339)+"\n")); err != nil {
		s.Log.Warn("cannot save the time of the last backup; its metric will be out of date after a restart", "err", err)
	}
}
