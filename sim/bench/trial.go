package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"hawser/sim/bench/server"
)

// trial is the measurement of one target of a preset. Only the goroutine that runs the command may use it,
// except for the method progress.
type trial struct {
	// Immutable once the phases run.
	preset   preset
	name     string // of the target
	launch   server.Launcher
	began    time.Time
	workload workload

	mu     sync.Mutex // serializes the progress lines, which a child's output can cause
	output io.Writer  // guarded by mu

	deployment
	broken error // describes the violated guarantees; it fails the command, but does not stop the later phases
}

// runPhases performs the wanted phases until one fails, and then stops the servers and the clients.
func (t *trial) runPhases(ctx context.Context) error {
	defer t.workload.closeClients()
	defer t.closeServers() // first, so that the servers do not spend time on closing connections
	for _, phase := range t.workload.listPhases() {
		if !phase.isWanted {
			continue
		}
		t.progress("%s", phase.name)
		var r Run
		err := phase.run(ctx, &r)
		if len(r.Values) > 0 {
			t.record(phase.name, r)
		}
		if err != nil {
			return errors.Join(t.broken, fmt.Errorf("%s: %s: %w", t.name, phase.name, err))
		}
	}
	return t.broken
}

func (t *trial) progress(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	elapsed := time.Since(t.began).Round(time.Second)
	fmt.Fprintf(t.output, "%s: %v: %s: %s\n", t.preset.name, elapsed, t.name, fmt.Sprintf(format, args...))
}

// record adds results to the report, and prints them as progress.
func (t *trial) record(scenario string, r Run) {
	r.Target, r.Scenario, r.Conns = t.name, t.preset.name+" "+scenario, t.preset.conns
	t.preset.report.Runs = append(t.preset.report.Runs, r)
	var values []string
	for _, v := range r.Values {
		values = append(values, v.Name+" "+formatNumber(v.Value))
	}
	t.progress("%s: %s", strings.TrimSpace(scenario+" "+r.Case), strings.Join(values, ", "))
}

func (t *trial) addNote(text string) { t.preset.report.addNote(text) }
