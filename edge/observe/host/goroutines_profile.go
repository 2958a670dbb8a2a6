package host

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"regexp"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
)

// maxProfiledGoroutines limits profiling and tracing: both are skipped if the process has
// more goroutines than this. With a million goroutines, a profile takes 2 seconds of CPU
// time and temporarily uses 220 MB of memory. A trace takes 4 seconds and uses 310 MB.
// Neither stops the world for more than 3 ms.
const maxProfiledGoroutines = 500_000

// errTooManyGoroutines is returned if there are more than maxProfiledGoroutines goroutines.
var errTooManyGoroutines = fmt.Errorf("too many goroutines to profile (the limit is %d)", maxProfiledGoroutines)

// goroutineGroup is a set of goroutines that are attributed to the same function.
type goroutineGroup struct {
	origin      string // the function that started the goroutines, or their entry function
	topFunction string // innermost function of the most common stack
	topCount    int    // number of goroutines that have the most common stack
	count       int
}

func (h goroutineGroup) String() string {
	return fmt.Sprintf("%d from %s (mostly in %s)", h.count, h.origin, h.topFunction)
}

func largestFirst(a, b goroutineGroup) int { return cmp.Compare(b.count, a.count) }

func (h goroutineGroup) belongsTo(p GoroutineOwner) bool {
	return slices.ContainsFunc(p.Code, func(prefix string) bool { return strings.HasPrefix(h.origin, prefix) })
}

// profileGoroutines groups the goroutines of this process by origin and returns the largest
// group first.
//
// It uses runtime/pprof, which stops the world only briefly at the start and the end of the
// profile. runtime.Stack would report the creator of each goroutine, but it stops the world
// for the whole dump, which takes 6 s for a million goroutines.
func profileGoroutines() ([]goroutineGroup, error) {
	if runtime.NumGoroutine() > maxProfiledGoroutines {
		return nil, errTooManyGoroutines
	}
	var text bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&text, 1); err != nil {
		return nil, err
	}
	return parseProfile(&text)
}

// parseProfile parses a goroutine profile in text format. Each stack starts with a header
// line that contains a count and addresses. The header is followed by one line for each
// function, innermost first.
func parseProfile(profile io.Reader) ([]goroutineGroup, error) {
	all := map[string]*goroutineGroup{}
	var stack []string
	count := 0
	end := func() {
		if len(stack) > 0 {
			addStack(all, stack, count)
		}
		stack = stack[:0]
	}
	lines := bufio.NewScanner(profile)
	lines.Buffer(nil, 1<<20) // lines that contain profiler labels may be long
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		switch {
		case len(fields) >= 2 && fields[1] == "@":
			end()
			count, _ = strconv.Atoi(fields[0])
		case len(fields) >= 3 && fields[0] == "#" && strings.HasPrefix(fields[1], "0x"):
			name, _, _ := strings.Cut(fields[2], "+0x")
			stack = append(stack, name)
		}
	}
	end()
	found := make([]goroutineGroup, 0, len(all))
	for _, code := range slices.Sorted(maps.Keys(all)) {
		found = append(found, *all[code])
	}
	slices.SortStableFunc(found, largestFirst)
	return found, lines.Err()
}

// addStack records that the given number of goroutines have the given stack. It adds them
// to the group for the function that they are attributed to.
func addStack(all map[string]*goroutineGroup, stack []string, count int) {
	code := originOf(stack)
	h := all[code]
	if h == nil {
		h = &goroutineGroup{origin: code}
		all[code] = h
	}
	h.count += count
	if count > h.topCount {
		h.topCount, h.topFunction = count, stack[0]
	}
}

var (
	// starters matches helper functions that run another function in a new goroutine.
	starters = regexp.MustCompile(`^(sync\.\(\*WaitGroup\)\.Go|time\.goFunc|.*\.startGoRoutine|.*/errgroup\.\(\*Group\)\.Go|runtime[./].*)$`)
	// literalSuffix matches the suffixes that the compiler appends to a function's name
	// when it generates names for closures.
	literalSuffix = regexp.MustCompile(`(\.func\d+|\.gowrap\d+|\.\d+|-range\d+|-fm)+$`)
)

// originOf returns the function that a goroutine is attributed to. For a function literal,
// this is the enclosing function. Otherwise, it is the goroutine's entry function.
func originOf(stack []string) string {
	for _, name := range slices.Backward(stack) {
		if code := literalSuffix.ReplaceAllString(name, ""); !starters.MatchString(code) {
			return code
		}
	}
	return stack[len(stack)-1]
}
