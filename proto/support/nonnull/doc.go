// Package nonnull keeps package json from encoding an empty list or map as null, which many clients
// cannot iterate over. The package has no state and starts no goroutines.
package nonnull
