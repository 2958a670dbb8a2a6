package ring

import (
	"cmp"
	"math/bits"

	clusterv1 "hawser/proto/cluster/v1"
)

// This package uses only integer arithmetic. Go fuses floating-point multiplication and
// addition on some architectures but not on others, which could make two voters compute
// different rings.

// ceilMulDiv returns a × b / c rounded up, using a 128-bit intermediate product. It returns
// the maximum uint64 on overflow. c must not be 0.
func ceilMulDiv(a, b, c uint64) uint64 {
	high, low := bits.Mul64(a, b)
	if high >= c {
		return 1<<64 - 1
	}
	quotient, rest := bits.Div64(high, low, c)
	if rest > 0 && quotient < 1<<64-1 {
		quotient++
	}
	return quotient
}

// mulDiv returns a × b / c rounded down, using a 128-bit intermediate product. It returns
// the maximum uint64 on overflow. c must not be 0.
func mulDiv(a, b, c uint64) uint64 {
	high, low := bits.Mul64(a, b)
	if high >= c {
		return 1<<64 - 1
	}
	quotient, _ := bits.Div64(high, low, c)
	return quotient
}

func boundedPercent(s *clusterv1.State) uint32 {
	return cmp.Or(s.GetConfig().GetBoundedLoadPercent(), DefaultBoundedLoadPercent)
}
