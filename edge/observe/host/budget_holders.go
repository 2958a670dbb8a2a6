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

// mostLooked bounds the goroutines that are looked at, and recorded. For a million, a look takes
// 2 s of processor time and 220 MB for a moment, and a recording 4 s and 310 MB; neither stops
// the world for more than 3 ms.
const mostLooked = 500_000

// errCrowd says that there are more.
var errCrowd = fmt.Errorf("too many to look at, as that is for up to %d", mostLooked)

// holder is a function that has begun goroutines.
type holder struct {
	code  string // the function that began them, or that they began with
	waits string // where most of them are
	most  int    // of these
	count int
}

func (h holder) String() string { return fmt.Sprintf("%d of %s, in %s", h.count, h.code, h.waits) }

func moreFirst(a, b holder) int { return cmp.Compare(b.count, a.count) }

func (h holder) isOf(p BudgetPart) bool {
	return slices.ContainsFunc(p.Code, func(prefix string) bool { return strings.HasPrefix(h.code, prefix) })
}

// holders returns what holds the goroutines of this process, the most first.
//
// The profile of runtime/pprof stops the world only to begin and to end, and takes each stack
// while the others run. runtime.Stack would say for each goroutine what made it, and stops the
// world for all of them: 6 s for a million.
func holders() ([]holder, error) {
	if runtime.NumGoroutine() > mostLooked {
		return nil, errCrowd
	}
	var text bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&text, 1); err != nil {
		return nil, err
	}
	return readHolders(&text)
}

// readHolders reads such a profile: for each stack a line with a number and addresses, then one
// for each function, the innermost first.
func readHolders(profile io.Reader) ([]holder, error) {
	all := map[string]*holder{}
	var stack []string
	count := 0
	end := func() {
		if len(stack) > 0 {
			add(all, stack, count)
		}
		stack = stack[:0]
	}
	lines := bufio.NewScanner(profile)
	lines.Buffer(nil, 1<<20) // labels may be long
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
	found := make([]holder, 0, len(all))
	for _, code := range slices.Sorted(maps.Keys(all)) {
		found = append(found, *all[code])
	}
	slices.SortStableFunc(found, moreFirst)
	return found, lines.Err()
}

// add counts goroutines with the same stack.
func add(all map[string]*holder, stack []string, count int) {
	code := beganBy(stack)
	h := all[code]
	if h == nil {
		h = &holder{code: code}
		all[code] = h
	}
	h.count += count
	if count > h.most {
		h.most, h.waits = count, stack[0]
	}
}

var (
	// starters run a function of others on a goroutine.
	starters = regexp.MustCompile(`^(sync\.\(\*WaitGroup\)\.Go|time\.goFunc|.*\.startGoRoutine|.*/errgroup\.\(\*Group\)\.Go|runtime[./].*)$`)
	// literal is what the compiler adds to the name of a function for one that is written in it.
	literal = regexp.MustCompile(`(\.func\d+|\.gowrap\d+|\.\d+|-range\d+|-fm)+$`)
)

// beganBy is the function that has begun goroutines, where they run a function literal. Others
// are known by the function that they run.
func beganBy(stack []string) string {
	for _, name := range slices.Backward(stack) {
		if code := literal.ReplaceAllString(name, ""); !starters.MatchString(code) {
			return code
		}
	}
	return stack[len(stack)-1]
}
