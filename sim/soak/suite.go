package soak

// Selection names a run by the arguments of Combine.
type Selection struct {
	Seed  uint64
	Steps int
}

// Suite lists the runs of the test suite, the longest first. Together, they combine every fault with every
// feature, and perform every other action at least once. TestSuiteCoverage checks that, and proposes a further
// run if a new feature or action leaves a pair uncovered.
var Suite = []Selection{
	{25920, 8},
	{13750, 9},
	{18015, 3},
	{13279, 2}, // upgrades a cluster with client nodes
	{14362, 3},
	{10974, 3},
	{1774, 5},
	{4008, 4}, // kills all nodes but one of a cluster with client nodes
	{3371, 4}, // revokes an API key
	{8346, 2},
	{14309, 3},
	{932, 1}, // kills the outbox worker in a large batch
	{13433, 1},
	{4705, 2},
	{21428, 1},
	{1410, 2},
}
