package scenario

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"hawser/proto/support/bytesize"
	"hawser/proto/support/spell"
	"hawser/proto/textfile"
)

// ValueKind identifies the syntax of an argument's value.
type ValueKind uint8

// Value kinds, with examples.
const (
	Flag     ValueKind = iota // no value
	Duration                  // 200ms, 10s, 1m30s
	Share                     // 30% or 0.3
	Count                     // 5
	Bytes                     // 64KiB, 1500
	Rate                      // 20/s, 3/m, 1/h
	Word                      // one of Arg.Words
	List                      // comma-separated words
	Name                      // the name of a region
)

// Arg describes an argument of a verb or statement, such as "latency=200ms".
type Arg struct {
	Name     string
	Kind     ValueKind
	Words    []string // allowed values if Kind is Word; the first value is the default
	Min, Max float64  // numeric range in seconds, fractions, bytes or events per second
	Default  string   // default value; empty if omitting the argument has a special meaning
	Doc      string   // completes a sentence that starts with "The NAME argument" or "The NAME flag"
}

var plainList = regexp.MustCompile(`^[a-z0-9-]+(,[a-z0-9-]+)*$`)

// rates lists the units for frequencies in the order that formatRate tries them.
var rates = []struct {
	name    string
	seconds float64
}{{"/s", 1}, {"/m", 60}, {"/h", 3600}}

// parse validates the given text and returns its canonical form. For a numeric argument, it
// also returns the value.
func (a *Arg) parse(text string) (canonical string, number float64, err error) {
	var ok bool
	switch a.Kind {
	case Flag:
		return "", 0, fmt.Errorf("%q does not take a value", a.Name)
	case Word:
		if slices.Contains(a.Words, text) {
			return text, 0, nil
		}
		return "", 0, fmt.Errorf("%q must be one of %s%s", a.Name, strings.Join(a.Words, ", "), spell.DidYouMean(text, a.Words))
	case List:
		if !plainList.MatchString(text) {
			return "", 0, fmt.Errorf("%q must be %s", a.Name, a.describeValues())
		}
		return text, 0, nil
	case Name:
		if !regionName.MatchString(text) {
			return "", 0, fmt.Errorf("%q must be %s", a.Name, a.describeValues())
		}
		return text, 0, nil
	case Duration:
		var d time.Duration
		d, ok = parseDuration(text)
		canonical, number = textfile.Duration(d), d.Seconds()
	case Share:
		number, ok = parseShare(text)
		canonical = formatShare(number)
	case Count, Bytes:
		var n int
		n, ok = parseBytes(text, a.Kind == Bytes)
		canonical, number = strconv.Itoa(n), float64(n)
		if a.Kind == Bytes {
			canonical = formatBytes(n)
		}
	case Rate:
		number, ok = parseRate(text)
		canonical = formatRate(number)
	}
	if !ok || number < a.Min || number > a.Max {
		return "", 0, fmt.Errorf("%q must be %s", a.Name, a.describeValues())
	}
	return canonical, number, nil
}

// describeValues describes the accepted values for use in error messages.
func (a *Arg) describeValues() string {
	switch a.Kind {
	case Flag:
		return "given without a value"
	case Word:
		return strings.Join(a.Words, ", ")
	case Name:
		return "the name of a region"
	case List:
		return "a comma-separated list"
	case Duration:
		return "a duration from " + textfile.Duration(fromSeconds(a.Min)) + " to " + textfile.Duration(fromSeconds(a.Max))
	case Share:
		return "a percentage from " + formatShare(a.Min) + " to " + formatShare(a.Max)
	case Bytes:
		return "a size from " + formatBytes(int(a.Min)) + " to " + formatBytes(int(a.Max))
	case Rate:
		return "a rate from " + formatRate(a.Min) + " to " + formatRate(a.Max)
	}
	return fmt.Sprintf("a number from %.0f to %.0f", a.Min, a.Max)
}

func fromSeconds(s float64) time.Duration { return time.Duration(math.Round(s * float64(time.Second))) }

func parseDuration(text string) (time.Duration, bool) {
	d, err := time.ParseDuration(text)
	return d, err == nil && d >= 0
}

func parseShare(text string) (float64, bool) {
	digits, percent := strings.CutSuffix(text, "%")
	share, ok := parseNumber(digits)
	if percent {
		share /= 100
	}
	return share, ok
}

// formatShare formats a fraction as a percentage, provided that the percentage is short and
// exact.
func formatShare(share float64) string {
	text := strconv.FormatFloat(share*100, 'f', -1, 64) + "%"
	if again, _ := parseShare(text); again != share || len(text) > 8 {
		return strconv.FormatFloat(share, 'f', -1, 64)
	}
	return text
}

// parseNumber parses a plain decimal number. It rejects signs, exponents and infinities.
func parseNumber(text string) (float64, bool) {
	if text == "" || strings.Trim(text, "0123456789.") != "" {
		return 0, false
	}
	n, err := strconv.ParseFloat(text, 64)
	return n, err == nil
}

func parseBytes(text string, units bool) (int, bool) {
	if n, err := strconv.ParseUint(text, 10, 31); err == nil || !units {
		return int(n), err == nil
	}
	var size bytesize.Size
	err := size.UnmarshalText([]byte(text))
	return int(size), err == nil
}

// formatBytes omits the unit B.
func formatBytes(n int) string {
	if size := bytesize.Size(n); size > 0 && size%bytesize.KiB == 0 {
		return size.String()
	}
	return strconv.Itoa(n)
}

func parseRate(text string) (float64, bool) {
	for _, rate := range rates {
		if digits, found := strings.CutSuffix(text, rate.name); found {
			n, ok := parseNumber(digits)
			return n / rate.seconds, ok
		}
	}
	return 0, false
}

// formatRate formats a rate in the first unit that gives a short, exact representation.
func formatRate(perSecond float64) string {
	for _, rate := range rates {
		text := strconv.FormatFloat(perSecond*rate.seconds, 'f', -1, 64) + rate.name
		if again, _ := parseRate(text); again == perSecond && len(text) <= len("0.25/s") {
			return text
		}
	}
	return strconv.FormatFloat(perSecond, 'f', -1, 64) + "/s"
}
