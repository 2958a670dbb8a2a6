package soak

// Selection names a run by the arguments of Combine.
type Selection struct {
	Seed  uint64
	Steps int
}

// Suite lists the runs of the test suite, the longest first. TestSuiteCoverage checks which pairs of a feature
// and an action they cover, and proposes further runs if a new feature or action leaves some uncovered.
var Suite = []Selection{
	{51, 1},
}
