// Package tags validates the tags of publications and matches them against subscription
// filters.
//
// A tag is a name and a string value that the publisher attaches to a publication. A
// condition tests one tag. A filter is a list of conditions that must all be met.
//
// A [Filter] is immutable and safe for concurrent use.
package tags
