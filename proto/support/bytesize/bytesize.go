// Package bytesize parses and formats numbers of bytes.
package bytesize

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

// Size is a number of bytes, written as 4096, 64KiB or 1MiB.
type Size int64

// Units of Size. Decimal units such as KB are not supported, because they are ambiguous.
const (
	Byte Size = 1
	KiB       = 1024 * Byte
	MiB       = 1024 * KiB
	GiB       = 1024 * MiB
	TiB       = 1024 * GiB
	PiB       = 1024 * TiB
)

// sizeUnits lists the units from largest to smallest.
var sizeUnits = []struct {
	name  string
	bytes Size
}{{"PiB", PiB}, {"TiB", TiB}, {"GiB", GiB}, {"MiB", MiB}, {"KiB", KiB}, {"B", Byte}}

var errSize = errors.New("must be a size such as 65536, 64KiB or 1MiB")

// UnmarshalText parses a whole number and an optional unit.
func (s *Size) UnmarshalText(text []byte) error {
	digits, unit := strings.TrimSpace(string(text)), Byte
	for _, u := range sizeUnits {
		if rest, ok := strings.CutSuffix(digits, u.name); ok {
			digits, unit = strings.TrimSpace(rest), u.bytes
			break
		}
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || n < 0 || Size(n) > math.MaxInt64/unit {
		return errSize
	}
	*s = Size(n) * unit
	return nil
}

// String formats the size in the largest unit that divides it evenly.
func (s Size) String() string {
	for _, u := range sizeUnits {
		if s != 0 && s%u.bytes == 0 {
			return strconv.FormatInt(int64(s/u.bytes), 10) + u.name
		}
	}
	return "0B"
}

// Rounded formats a measured number of bytes with at most one decimal place, such as 1.5MiB.
func Rounded(bytes int64) string {
	for _, u := range sizeUnits {
		if Size(bytes) >= u.bytes {
			number := strconv.FormatFloat(float64(bytes)/float64(u.bytes), 'f', 1, 64)
			return strings.TrimSuffix(number, ".0") + u.name
		}
	}
	return Size(bytes).String()
}
