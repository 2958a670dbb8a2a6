package fleet

import (
	"math"
	"time"
)

// normalQuantile returns the q-quantile of the standard normal distribution.
func normalQuantile(q float64) float64 { return math.Sqrt2 * math.Erfinv(2*q-1) }

// lognormal returns the value of a log-normal distribution at z standard deviations from
// its median.
func lognormal(median time.Duration, spread, z float64) time.Duration {
	return time.Duration(float64(median) * math.Exp(spread*z))
}
