package simulate

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"hawser/cluster/ring"
	"hawser/proto/textfile"
)

// amount is a number with an optional k, M or G suffix, such as 1.27M.
type amount int

// Set implements pflag.Value.
func (a *amount) Set(text string) error {
	number, factor := text, 1.0
	for suffix, by := range map[string]float64{"k": 1e3, "M": 1e6, "G": 1e9} {
		if n, found := strings.CutSuffix(text, suffix); found {
			number, factor = n, by
		}
	}
	n, err := strconv.ParseFloat(number, 64)
	if n *= factor; err != nil || n < 1 || n > 1e12 {
		return fmt.Errorf("%q: must be a positive number, such as 50000, 50k or 1.27M", text)
	}
	*a = amount(math.Round(n))
	return nil
}

// String implements pflag.Value.
func (a *amount) String() string { return strconv.Itoa(int(*a)) }

// Type returns the placeholder that follows the flag's name in the help.
func (a *amount) Type() string { return "number" }

// onOff is a boolean flag that takes the value "on" or "off".
type onOff bool

// Set implements pflag.Value.
func (s *onOff) Set(text string) error {
	switch text {
	case "on", "true":
		*s = true
	case "off", "false":
		*s = false
	default:
		return fmt.Errorf("%q: must be on or off", text)
	}
	return nil
}

// String implements pflag.Value.
func (s *onOff) String() string {
	if *s {
		return "on"
	}
	return "off"
}

// Type returns the placeholder that follows the flag's name in the help.
func (s *onOff) Type() string { return "on|off" }

// longDuration is a duration flag that also accepts days and weeks.
type longDuration time.Duration

// Set implements pflag.Value.
func (d *longDuration) Set(text string) error {
	for suffix, unit := range map[string]time.Duration{"d": 24 * time.Hour, "w": 7 * 24 * time.Hour} {
		if number, found := strings.CutSuffix(text, suffix); found {
			n, err := strconv.ParseFloat(number, 64)
			if err != nil || n < 0 || n > 1e5 {
				return fmt.Errorf("%q: must be a duration such as 12h, 30d or 32w", text)
			}
			*d = longDuration(n * float64(unit))
			return nil
		}
	}
	n, err := time.ParseDuration(text)
	if err != nil || n < 0 || n > 0 && n < time.Minute {
		return fmt.Errorf("%q: must be 0 or a duration of at least one minute, such as 12h, 30d or 32w", text)
	}
	*d = longDuration(n)
	return nil
}

// String implements pflag.Value.
func (d *longDuration) String() string {
	const week = 7 * 24 * time.Hour
	if n := time.Duration(*d); n > 0 && n%week == 0 {
		return fmt.Sprintf("%dw", n/week)
	}
	return time.Duration(*d).String()
}

// Type returns the placeholder that follows the flag's name in the help.
func (d *longDuration) Type() string { return "duration" }

// readWeights reads one weight per line. It skips empty lines and lines that start with #.
func readWeights(name string) (weights []uint32, err error) {
	if name == "" {
		return nil, nil
	}
	text, err := textfile.Read(name)
	if err != nil {
		return nil, fmt.Errorf("--weights: %w", err)
	}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		weight, err := strconv.ParseUint(line, 10, 32)
		if err != nil || weight > ring.MaxWeight {
			return nil, fmt.Errorf("%s:%d: %q: the weight must be between 0 and %d", name, i+1, line, ring.MaxWeight)
		}
		weights = append(weights, uint32(weight))
	}
	return weights, nil
}
