package tags

import (
	"cmp"
	"math"
	"strconv"
	"strings"
)

// decimal is a parsed decimal number. Decimals are compared exactly, whereas float64 loses
// precision for ids with more than 15 digits.
type decimal struct {
	sign int // -1, 0 or 1
	// digits holds the significant part of the number, without leading or trailing zeros.
	// It is a substring of the parsed text, so it may contain a decimal point.
	digits string
	// magnitude is the exponent when the number is written as 0.digits × 10^magnitude. For
	// an infinite number, it is set to the constant named "infinite".
	magnitude int64
}

const infinite = math.MaxInt64

// parseDecimal parses a number with an optional sign, decimal point and exponent. It also
// accepts "inf" and "infinity", with an optional sign and regardless of case. It does not
// allocate if the number is valid.
func parseDecimal(text string) (d decimal, ok bool) {
	d.sign = 1
	if rest, negative := strings.CutPrefix(text, "-"); negative {
		d.sign, text = -1, rest
	} else {
		text = strings.TrimPrefix(text, "+")
	}
	if strings.EqualFold(text, "inf") || strings.EqualFold(text, "infinity") {
		d.magnitude = infinite
		return d, true
	}
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		exponent, err := strconv.ParseInt(text[i+1:], 10, 32)
		if err != nil {
			return decimal{}, false
		}
		d.magnitude, text = exponent, text[:i]
	}
	whole, fraction, _ := strings.Cut(text, ".")
	if len(whole)+len(fraction) == 0 || !isDigits(whole) || !isDigits(fraction) {
		return decimal{}, false
	}
	if d.digits = strings.Trim(text, "0."); d.digits == "" {
		return decimal{}, true
	}
	if whole = strings.TrimLeft(whole, "0"); whole != "" {
		d.magnitude += int64(len(whole))
	} else {
		d.magnitude -= int64(len(fraction) - len(strings.TrimLeft(fraction, "0")))
	}
	return d, true
}

func isDigits(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r < '0' || r > '9' })
}

// compare returns -1 if d is less than the argument, 0 if they are equal, and 1 if d is
// greater.
func (d decimal) compare(other decimal) int {
	if d.sign != other.sign {
		return cmp.Compare(d.sign, other.sign)
	}
	if d.magnitude != other.magnitude {
		return d.sign * cmp.Compare(d.magnitude, other.magnitude)
	}
	a, b := d.digits, other.digits
	for a != "" && b != "" {
		if a[0] != b[0] {
			return d.sign * cmp.Compare(a[0], b[0])
		}
		a, b = strings.TrimPrefix(a[1:], "."), strings.TrimPrefix(b[1:], ".")
	}
	return d.sign * cmp.Compare(len(a), len(b))
}
