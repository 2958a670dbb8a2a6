package previous

// A correction is a test of the previous release that must fail, because it expects a wrong result.
type correction struct {
	dir     string
	test    string // full name of the innermost test or subtest that fails
	message string // part of the failure's output
	reason  string // why the old result was wrong
}

// corrections lists the expected failures. Any other failure is a break, which must be repaired in
// the product. Empty the list when harness.Previous changes.
var corrections = []correction{}
