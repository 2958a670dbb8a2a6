//go:build slow

package differential

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"testing"

	"hawser/tests/harness"
)

var (
	firstSeed = flag.Int("first", 0, "the first seed")
	seedCount = flag.Int("seeds", 2*seedsPerConfig, "the number of seeds")
	binary    = flag.String("binary", "", "the path of the hawser binary; the default is a build of this tree")
	rewrite   = flag.Bool("rewrite", false, "write the list of differences into the manual")
)

// seedsPerConfig is the number of consecutive seeds that share a configuration and a pair of servers.
const seedsPerConfig = 20

func TestMain(m *testing.M) { os.Exit(harness.RunTests(m)) }

func TestSeedsOnCentrifugo(t *testing.T) {
	program := os.Getenv("HAWSER_BENCH_CENTRIFUGO")
	if program == "" {
		t.Skip("set HAWSER_BENCH_CENTRIFUGO to the path of Centrifugo")
	}
	totals := &tally{counts: map[string]int{}}
	t.Cleanup(func() {
		for _, name := range slices.Sorted(maps.Keys(totals.counts)) {
			t.Logf("%6d %s", totals.counts[name], name)
		}
	})
	end := *firstSeed + *seedCount
	for number := *firstSeed / seedsPerConfig; number*seedsPerConfig < end; number++ {
		t.Run(fmt.Sprint("config", number), func(t *testing.T) {
			t.Parallel()
			c := drawConfig(number)
			theirs, ours := startCentrifugo(t, program, c), startHawser(t, c)
			for seed := max(*firstSeed, number*seedsPerConfig); seed < min(end, (number+1)*seedsPerConfig); seed++ {
				t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
					newScript(&comparison{
						t:      t,
						seed:   seed,
						config: c,
						theirs: newSide(t, theirs),
						ours:   newSide(t, ours),
						totals: totals,
					}).run()
				})
			}
		})
	}
}

// A tally counts the outcomes and the accepted differences, which shows what the seeds have reached.
type tally struct {
	mu     sync.Mutex
	counts map[string]int // guarded by mu
}

func (t *tally) add(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts[name]++
}
