package det

import (
	_ "embed"
	"go/version"
	"slices"
	"strings"

	"hawser/sim/stack/patch"
)

// added is the file that is added to package runtime. The edits call its functions.
//
//go:embed turns.go.txt
var added []byte

const addedName = "src/runtime/hawser_det.go"

var edits = []patch.Edit{
	// Take control of the run queue, of which goroutine runs next, and of yielding.
	{File: "src/runtime/synctest.go", Find: "lockInit(&bubble.mu, lockRankSynctest)\n", Put: "$\tdetBegin(gp)\n"},
	{File: "src/runtime/synctest.go", Find: "totalDelta := 0\n", Put: "detStatus(gp, oldval, newval)\n\t$"},
	{
		File: "src/runtime/proc.go",
		Find: "func runqput(pp *p, gp *g, next bool) {\n",
		Put:  "$\tif detReady(gp, next) {\n\t\treturn\n\t}\n",
	},
	{
		File: "src/runtime/proc.go",
		Find: "func globrunqput(gp *g) {\n",
		Put:  "$\tif detReady(gp, false) {\n\t\treturn\n\t}\n",
	},
	{
		File: "src/runtime/proc.go",
		Find: "\t// Poll network.\n",
		Put:  "\tif gp := detNext(); gp != nil {\n\t\treturn gp, false, false\n\t}\n\n$",
	},
	{File: "src/runtime/proc.go", Find: "func gosched_m(gp *g) {\n", Put: "$\tdetYield(gp, 0)\n"},
	{File: "src/runtime/proc.go", Find: "func goyield_m(gp *g) {\n", Put: "$\tdetYield(gp, 0)\n"},
	{
		File: "src/runtime/proc.go",
		Find: "newg.goid = pp.goidcache\n",
		Put:  "$\tif newg.bubble != nil {\n\t\tnewg.goid = detGoid()\n\t}\n",
	},
	// Preempting a goroutine during a GC assist must not count as a yield.
	{File: "src/runtime/mgcmark.go", Find: "Gosched()\n\t\t\tgoto retry", Put: "mcall(gopreempt_m)\n\t\t\tgoto retry"},

	// Make math/rand, select and crypto/rand depend only on the seed.
	{File: "src/runtime/rand.go", Find: "globalRand.state.Init(*seed)", Put: "clear(seed[:])\n\t$"},
	{
		File: "src/runtime/rand.go",
		Find: "func rand() uint64 {\n",
		Put:  "$\tif detOurs(getg()) {\n\t\treturn detRand()\n\t}\n",
	},
	{File: "src/runtime/select.go", Find: "cheaprandn(uint32(norder + 1))", Put: "randn(uint32(norder + 1))"},
	{
		File: "src/crypto/internal/sysrand/rand.go",
		Find: "var firstUse atomic.Bool\n",
		Put:  "$\n//go:linkname detRead\nfunc detRead([]byte) bool\n",
	},
	{
		File: "src/crypto/internal/sysrand/rand.go",
		Find: "func Read(b []byte) {\n",
		Put:  "$\tif detRead(b) {\n\t\treturn\n\t}\n",
	},

	// Order simultaneous timers by a random value that is chosen when each timer is
	// created. The value cannot be chosen later, because select starts its timers in the
	// order of their memory addresses.
	{File: "src/runtime/time.go", Find: "lockInit(&t.mu, lockRankTimer)\n", Put: "$\tt.rand = rand32()\n"},
	{File: "src/runtime/time.go", Find: "t.rand = cheaprand()", Put: ""},
	{File: "src/runtime/time.go", Find: "return tw.timer.rand < other.timer.rand",
		Put: "x := uint32(tw.when) * 0x9e3779b1\n\t\treturn tw.timer.rand^x < other.timer.rand^x"},

	// Make map iteration order independent of memory addresses and the CPU. Creating a map
	// must not consume random numbers, because the number of maps created can depend on
	// garbage collection.
	{
		File: "src/runtime/rand.go",
		Find: "func maps_rand() uint64 {\n",
		Put:  "$\tif detOurs(getg()) {\n\t\treturn det.maps\n\t}\n",
	},

	// Prevent real time from affecting a mutex's starvation mode or the contents of a
	// sync.Pool.
	{
		File: "src/runtime/sema.go",
		Find: "func internal_sync_nanotime() int64 {\n",
		Put:  "$\tif b := getg().bubble; b != nil {\n\t\treturn b.now\n\t}\n",
	},
	{File: "src/sync/pool.go", Find: "runtime_registerPoolCleanup(poolCleanup)\n", Put: "_ = poolCleanup\n"},
}

// Edits to the map hash functions, which Go 1.27 moved to a separate package.
var (
	hashEdits126 = []patch.Edit{
		{
			File: "src/runtime/alg.go",
			Find: "useAeshash = true\n",
			Put:  "for i := range hashkey {\n\t\thashkey[i] = uintptr(bootstrapRand())\n\t}\n\treturn\n",
		},
		{
			File: "src/runtime/hash64.go",
			Find: "a := r8(p)\n\treturn mix(m5^8,",
			Put:  "a := detAddress(r8(p))\n\treturn mix(m5^8,",
		},
	}
	hashEdits127 = []patch.Edit{
		{File: "src/internal/runtime/maps/runtime_alg.go", Find: "// Install AES hash algorithms", Put: "return\n\t$"},
		{
			File: "src/internal/runtime/maps/runtime_hash64.go",
			Find: "a := uintptr(k)\n\treturn mix(m5^8,",
			Put:  "a := detAddress(uintptr(k))\n\treturn mix(m5^8,",
		},
		{
			File: "src/internal/runtime/maps/runtime_hash64.go",
			Find: "func mix(",
			Put:  "//go:linkname detAddress\nfunc detAddress(uintptr) uintptr\n\n$",
		},
		{
			File: "src/runtime/rand.go",
			Find: "//go:linkname maps_rand ",
			Put:  "//go:linkname detAddress internal/runtime/maps.detAddress\n$",
		},
	}
)

// editsFor returns the edits for a Go release, given the output of go env GOVERSION.
func editsFor(release string) []patch.Edit {
	release, _, _ = strings.Cut(release, " ") // strip any vendor suffix
	if version.Lang(release) == "go1.26" {
		return slices.Concat(edits, hashEdits126)
	}
	return slices.Concat(edits, hashEdits127)
}
