package det

import (
	_ "embed"
	"go/version"
	"slices"
	"strings"
)

// added is the file that is added to package runtime. The edits call its functions.
//
//go:embed turns.go.txt
var added []byte

const addedName = "src/runtime/hawser_det.go"

// edit is a text replacement in a standard library file. The text in the "find" field must
// occur exactly once in the file and is replaced by the text in the "put" field. A "$" in
// the replacement expands to the original text.
type edit struct{ file, find, put string }

var edits = []edit{
	// Take control of the run queue, of which goroutine runs next, and of yielding.
	{"src/runtime/synctest.go", "lockInit(&bubble.mu, lockRankSynctest)\n", "$\tdetBegin(gp)\n"},
	{"src/runtime/synctest.go", "totalDelta := 0\n", "detStatus(gp, oldval, newval)\n\t$"},
	{"src/runtime/proc.go", "func runqput(pp *p, gp *g, next bool) {\n", "$\tif detReady(gp, next) {\n\t\treturn\n\t}\n"},
	{"src/runtime/proc.go", "func globrunqput(gp *g) {\n", "$\tif detReady(gp, false) {\n\t\treturn\n\t}\n"},
	{"src/runtime/proc.go", "\t// Poll network.\n", "\tif gp := detNext(); gp != nil {\n\t\treturn gp, false, false\n\t}\n\n$"},
	{"src/runtime/proc.go", "func gosched_m(gp *g) {\n", "$\tdetYield(gp, 0)\n"},
	{"src/runtime/proc.go", "func goyield_m(gp *g) {\n", "$\tdetYield(gp, 0)\n"},
	{"src/runtime/proc.go", "newg.goid = pp.goidcache\n", "$\tif newg.bubble != nil {\n\t\tnewg.goid = detGoid()\n\t}\n"},
	// Preempting a goroutine during a GC assist must not count as a yield.
	{"src/runtime/mgcmark.go", "Gosched()\n\t\t\tgoto retry", "mcall(gopreempt_m)\n\t\t\tgoto retry"},

	// Make math/rand, select and crypto/rand depend only on the seed.
	{"src/runtime/rand.go", "globalRand.state.Init(*seed)", "clear(seed[:])\n\t$"},
	{"src/runtime/rand.go", "func rand() uint64 {\n", "$\tif detOurs(getg()) {\n\t\treturn detRand()\n\t}\n"},
	{"src/runtime/select.go", "cheaprandn(uint32(norder + 1))", "randn(uint32(norder + 1))"},
	{"src/crypto/internal/sysrand/rand.go", "var firstUse atomic.Bool\n", "$\n//go:linkname detRead\nfunc detRead([]byte) bool\n"},
	{"src/crypto/internal/sysrand/rand.go", "func Read(b []byte) {\n", "$\tif detRead(b) {\n\t\treturn\n\t}\n"},

	// Order simultaneous timers by a random value that is chosen when each timer is
	// created. The value cannot be chosen later, because select starts its timers in the
	// order of their memory addresses.
	{"src/runtime/time.go", "lockInit(&t.mu, lockRankTimer)\n", "$\tt.rand = rand32()\n"},
	{"src/runtime/time.go", "t.rand = cheaprand()", ""},
	{"src/runtime/time.go", "return tw.timer.rand < other.timer.rand",
		"x := uint32(tw.when) * 0x9e3779b1\n\t\treturn tw.timer.rand^x < other.timer.rand^x"},

	// Make map iteration order independent of memory addresses and the CPU. Creating a map
	// must not consume random numbers, because the number of maps created can depend on
	// garbage collection.
	{"src/runtime/rand.go", "func maps_rand() uint64 {\n", "$\tif detOurs(getg()) {\n\t\treturn det.maps\n\t}\n"},

	// Prevent real time from affecting a mutex's starvation mode or the contents of a
	// sync.Pool.
	{"src/runtime/sema.go", "func internal_sync_nanotime() int64 {\n", "$\tif b := getg().bubble; b != nil {\n\t\treturn b.now\n\t}\n"},
	{"src/sync/pool.go", "runtime_registerPoolCleanup(poolCleanup)\n", "_ = poolCleanup\n"},
}

// Edits to the map hash functions, which Go 1.27 moved to a separate package.
var (
	hashEdits126 = []edit{
		{"src/runtime/alg.go", "useAeshash = true\n", "for i := range hashkey {\n\t\thashkey[i] = uintptr(bootstrapRand())\n\t}\n\treturn\n"},
		{"src/runtime/hash64.go", "a := r8(p)\n\treturn mix(m5^8,", "a := detAddress(r8(p))\n\treturn mix(m5^8,"},
	}
	hashEdits127 = []edit{
		{"src/internal/runtime/maps/runtime_alg.go", "// Install AES hash algorithms", "return\n\t$"},
		{"src/internal/runtime/maps/runtime_hash64.go", "a := uintptr(k)\n\treturn mix(m5^8,", "a := detAddress(uintptr(k))\n\treturn mix(m5^8,"},
		{"src/internal/runtime/maps/runtime_hash64.go", "func mix(", "//go:linkname detAddress\nfunc detAddress(uintptr) uintptr\n\n$"},
		{"src/runtime/rand.go", "//go:linkname maps_rand ", "//go:linkname detAddress internal/runtime/maps.detAddress\n$"},
	}
)

// editsFor returns the edits for a Go release, given the output of go env GOVERSION.
func editsFor(release string) []edit {
	release, _, _ = strings.Cut(release, " ") // strip any vendor suffix
	if version.Lang(release) == "go1.26" {
		return slices.Concat(edits, hashEdits126)
	}
	return slices.Concat(edits, hashEdits127)
}
