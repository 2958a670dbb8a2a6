package fair

// Share determines how much of a resource one key may hold. A key that holds nothing may always
// take one item, whatever its cost.
type Share struct {
	// Num/Den is the key's fraction of the capacity that other keys are not using, rounded up.
	// With 1/2, the first busy key gets half of the capacity and the next one a quarter. If both
	// stay busy, they converge on a third each. If Num is 0, the share is Min.
	Num, Den int
	// Spare is the capacity that the fraction leaves free, even if it is rounded up.
	Spare int
	// Min is the amount that the key may hold regardless of other keys. Max, unless it is 0, is
	// the amount that the key never exceeds. Max takes precedence.
	Min, Max int
}

// Fixed returns a share of n that does not depend on other keys.
func Fixed(n int) Share { return Share{Min: n} }

// Admits reports whether a key that holds the given amount may take an item of the given cost.
// The free argument is the capacity that no key is using, and may be negative. Admits does not
// require the item to fit into it, so the first item and Min can exceed the capacity.
func (s Share) Admits(held, free, cost int) bool {
	return held <= 0 || held+cost <= s.limit(held+free)
}

// limit returns the amount that a key may hold if other keys leave the given capacity unused.
func (s Share) limit(available int) int {
	limit := s.Min
	if s.Num > 0 {
		fraction := (int64(available)*int64(s.Num) + int64(s.Den) - 1) / int64(s.Den)
		limit = max(limit, min(int(fraction), available-s.Spare))
	}
	if s.Max > 0 {
		return min(limit, s.Max)
	}
	return limit
}
