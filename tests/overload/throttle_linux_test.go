//go:build slow

package overload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
	"testing"
	"time"

	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/tests/testkit"
)

const (
	// throttleArgument makes the test binary enforce budgets. The test's own process is too busy with its clients.
	throttleArgument = "throttle"
	throttleInterval = 2 * time.Millisecond
	// savingPeriod limits the unused budget that a process can spend later, like the period of a cgroup's quota.
	savingPeriod = 100 * time.Millisecond
	// longestStop limits the debt of a process, so that a late throttle does not turn a slow node into a frozen one.
	longestStop = 500 * time.Millisecond
)

// budget limits the CPU use of one process.
type budget struct {
	Pid  int
	CPUs float64

	// Owned by the throttle's process.
	used, credit time.Duration
	isStopped    bool
}

// throttle enforces the budgets until the returned function is called or the test ends.
func throttle(t *testing.T, budgets []budget) (lift func()) {
	t.Helper()
	plan, planErr := json.Marshal(budgets)
	self, selfErr := os.Executable()
	if err := errors.Join(planErr, selfErr); err != nil {
		t.Fatal(err)
	}
	log := testbed.NewTail(nil)
	p, err := testbed.Start(exec.Command(self, throttleArgument, string(plan)), log)
	if err != nil {
		t.Fatal(err)
	}
	lift = sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
		defer cancel()
		if err := errors.Join(p.Stop(ctx, syscall.SIGTERM), p.Wait()); err != nil {
			t.Errorf("the throttle has failed: %v\n%s", err, log)
		}
	})
	t.Cleanup(lift)
	return lift
}

// runThrottle enforces the budgets until it receives SIGTERM, and returns the exit code.
func runThrottle(plan string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var budgets []*budget
	err := json.Unmarshal([]byte(plan), &budgets)
	for last := time.Now(); err == nil && ticks.Sleep(ctx, throttleInterval); {
		now := time.Now()
		for _, b := range budgets {
			err = errors.Join(err, b.enforce(now.Sub(last)))
		}
		last = now
	}
	for _, b := range budgets {
		err = errors.Join(err, b.setStopped(false))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// enforce keeps the process stopped for as long as it has used more CPU time than it has earned.
func (b *budget) enforce(elapsed time.Duration) error {
	used, err := testbed.CPUTime(b.Pid)
	if err != nil {
		return err
	}
	if b.used > 0 {
		credit := b.credit + b.earnedIn(elapsed) - (used - b.used)
		b.credit = min(max(credit, -b.earnedIn(longestStop)), b.earnedIn(savingPeriod))
	}
	b.used = used
	return b.setStopped(b.credit < 0)
}

func (b *budget) earnedIn(d time.Duration) time.Duration { return time.Duration(b.CPUs * float64(d)) }

func (b *budget) setStopped(stopped bool) error {
	if stopped == b.isStopped {
		return nil
	}
	if b.isStopped = stopped; stopped {
		return syscall.Kill(b.Pid, syscall.SIGSTOP)
	}
	return syscall.Kill(b.Pid, syscall.SIGCONT)
}
