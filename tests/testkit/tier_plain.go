//go:build !slow

package testkit

// slowTier reports whether the tests were built with the tag slow.
const slowTier = false
