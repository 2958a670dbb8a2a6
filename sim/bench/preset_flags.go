package bench

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// flagRange is the value of a numeric flag with its limits.
type flagRange struct {
	flag               string
	value, least, most float64
}

// checkRanges returns an error for the first flag that is outside its limits or is not a number.
func checkRanges(all ...flagRange) error {
	for _, n := range all {
		if !(n.value >= n.least && n.value <= n.most) {
			return fmt.Errorf("--%s %v: must be between %.0f and %.0f", n.flag, formatNumber(n.value), n.least, n.most)
		}
	}
	return nil
}

// checkDuration returns an error unless a duration is positive and at most maxDuration.
func checkDuration(flag string, d time.Duration) error {
	if d <= 0 || d > maxDuration {
		return fmt.Errorf("--%s %v: must be greater than 0 and at most %v", flag, d, maxDuration)
	}
	return nil
}

// checkPhases returns an error for the first value of --phases that is not known.
func checkPhases(given, known []string) error {
	for _, name := range given {
		if !slices.Contains(known, name) {
			return fmt.Errorf("--phases %q: must be one of %s", name, strings.Join(known, ", "))
		}
	}
	return nil
}
