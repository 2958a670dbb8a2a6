package pgoutbox

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// maxLag is the lag above which Problems reports it.
const maxLag = 10 * time.Second

// Stats holds the metrics of a Worker.
type Stats struct {
	// 1 if outbox.url is set, otherwise 0.
	Enabled bool `metric:"hawser_app_outbox_enabled"`
	// 1 if this node can use the outbox database, otherwise 0.
	Up bool `metric:"hawser_app_outbox_up"`
	// 1 if this node runs the rows of the PostgreSQL outbox, otherwise 0.
	Active bool `metric:"hawser_app_outbox_active"`
	// Age of the oldest waiting row of the PostgreSQL outbox, in seconds. Only the active node reports it.
	Lag time.Duration `metric:"hawser_app_outbox_lag_seconds"`
	// Number of rows in hawser.outbox_failed, up to 10,000. Only the active node reports it.
	Failed int `metric:"hawser_app_outbox_failed_rows"`
	// Number of rows of the PostgreSQL outbox that this node has completed.
	Applied  uint64 `metric:"hawser_app_outbox_rows_total" label:"outcome=applied"`
	SetAside uint64 `metric:"hawser_app_outbox_rows_total" label:"outcome=set_aside"`
	// Number of times that a row of the PostgreSQL outbox has failed temporarily.
	Retries uint64 `metric:"hawser_app_outbox_retries_total"`
	// Number of times that a tenant's rows were left in the PostgreSQL outbox because its share of memory was in use.
	Deferred uint64 `metric:"hawser_app_outbox_deferred_total"`
	// Number of times that a row of the PostgreSQL outbox was sent again because another publisher got in first.
	Conflicts uint64 `metric:"hawser_app_outbox_conflicts_total"`
	// Number of rows of the PostgreSQL outbox that ran although their channel could not rule out a repeat.
	Unverified uint64 `metric:"hawser_app_outbox_unverified_total"`
}

// status is the part of a Worker that other goroutines read.
type status struct {
	mu sync.Mutex // guards all fields
	Stats
	outage       error
	isForeign    bool   // the outage is a foreignError
	oldest       laneID // the lane that causes the lag
	stall        string // the last failure of that lane, if any
	failedReason string
	doubt        string // the latest row that may have run twice
	doubtAt      time.Time
	intruder     string // the latest node of another cluster that has had the lease
	intruderAt   time.Time
}

func (s *status) update(change func(*status)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(s)
}

// Stats returns the current metrics.
func (w *Worker) Stats() Stats {
	w.status.mu.Lock()
	defer w.status.mu.Unlock()
	return w.status.Stats
}

// Problems describes each problem that an operator should fix.
func (w *Worker) Problems() (all []string) {
	s := &w.status
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.outage != nil {
		all = append(all, "the outbox database is unusable: "+s.outage.Error())
	}
	if s.Lag > maxLag {
		text := fmt.Sprintf("the outbox lags by %v; its oldest row is for %q of tenant %q",
			s.Lag.Round(time.Second), s.oldest.name, s.oldest.tenant)
		if s.stall != "" {
			text += ": " + s.stall
		}
		all = append(all, shorten(text))
	}
	if s.Failed > 0 {
		all = append(all, shorten(fmt.Sprintf(
			"the outbox has set rows aside (%d in hawser.outbox_failed); the latest reason is: %s",
			s.Failed, s.failedReason)))
	}
	if time.Since(s.doubtAt) < doubtTime {
		all = append(all, shorten(fmt.Sprintf(
			"the outbox may have run rows twice (%d since the node started); the latest is %s", s.Unverified, s.doubt)))
	}
	if time.Since(s.intruderAt) < doubtTime {
		all = append(all, shorten(fmt.Sprintf("the outbox may have lost rows to node %q of another cluster; "+
			"remove outbox.url from that cluster", s.intruder)))
	}
	return all
}

// shorten returns one line that fits into a heartbeat. pgx reports a host twice, with and without TLS.
func shorten(text string) string {
	const maxBytes = 500
	text = strings.Join(strings.Fields(strings.Join(slices.Compact(strings.Split(text, "\n")), " ")), " ")
	return strings.ToValidUTF8(text[:min(len(text), maxBytes)], "")
}
