package memlimit

import "testing"

func TestBudgetsFollowTheSize(t *testing.T) {
	for _, c := range []struct {
		budget           Budget
		sizeMiB, wantMiB int
	}{
		{Outboxes, 48, 16},
		{Outboxes, 384, 64},
		{Outboxes, 1536, 256},
		{Outboxes, 4096, 256},
		{Outboxes, 16384, 1024},
		{StateCopies, 65536, 8192},
		{RawMessages, 768, 128},
		{RawMessages, 65536, 256},
		{RunningCalls, 512, 128},
		{RunningCalls, 2048, 512},
		{RunningCalls, 65536, 16384},
		{BufferedCalls, 64, 24},
	} {
		if got := c.budget.BytesFor(int64(c.sizeMiB) << 20); got != c.wantMiB<<20 {
			t.Errorf("budget %d of %d MiB: got %d bytes, want %d MiB", c.budget, c.sizeMiB, got, c.wantMiB)
		}
	}
}

// TestNoBudgetShrinksOnTwoGigabytes compares the budgets with those of release 0.6.0.
func TestNoBudgetShrinksOnTwoGigabytes(t *testing.T) {
	restoreAfter(t)
	for name, root := range map[string][]string{
		"a machine":   {meminfo, "MemTotal: 1800000 kB"},
		"a container": {own, "0::/", v2 + "memory.max", "2000000000"},
	} {
		Apply(files(root...), nil)
		size := map[string]int{"a machine": 1800000 << 10, "a container": 18e8}[name] &^ (1<<20 - 1)
		for budget, want := range map[Budget]int{
			Outboxes: 256 << 20, HotBuffers: 64 << 20, StateCopies: 512 << 20, StateRequests: 128 << 20, StateInbox: 64 << 20,
			RetainedMessages: 32 << 20, RawMessages: 256 << 20, FilterQueue: 128 << 20, DatabaseBatches: 128 << 20,
			TenantWebhooks: 128 << 20, CentrifugoBacklogs: 64 << 20, BufferedCalls: size / 8, RunningCalls: size / 4, LoadedBlocks: size / 8,
		} {
			if got := budget.Bytes(); got < want {
				t.Errorf("%s: budget %d is %d bytes, want at least %d", name, budget, got, want)
			}
		}
	}
}
