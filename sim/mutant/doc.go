// Package mutant verifies that the simulator detects bugs. It introduces deliberate bugs
// into production code and checks that an invariant fails. The package contains only tests.
//
// A mutant is a source change that breaks one guarantee. Its anchor is the text that it
// replaces, which must occur exactly once in the file. The tests add a mutated copy of each
// affected function through go build -overlay, so the source tree is never modified. One
// binary contains all mutants, and the MUTANT environment variable selects one at run time.
//
// TestAnchors runs in CI and reports anchors that no longer match the source. TestHunt runs
// scenarios with successive seeds until an expected invariant fails, and verifies that the
// same seeds pass without the mutant. It takes several minutes and runs only on request:
//
//	go test -tags slow ./sim/mutant -run TestHunt -mutants all -rewrite -v -timeout 0
//
// The -rewrite flag updates the table of results in ../DESIGN.md. To investigate a run,
// keep the binary with -program FILE and run:
//
//	MUTANT=fence FILE sim run one-home --trace trace.txt
//
// Some mutants are hunted with the fault schedules of package clustered instead. Their binary is
// FILE.clustered, and takes the flags of that package's tests.
//
// # Undetected changes
//
// The following changes violated no invariant, so they are not included as mutants:
//
//   - Skipping the comparison of channels with their history after a NATS reconnect (4
//     scenarios on S0, 100 seeds each). Every channel is also compared every 30 s, which is
//     within the L2 deadline.
//   - Making a node's ring points depend on the number of nodes (2 scenarios on S0, 100
//     seeds each). Live sessions stay where they are, and rebalancing uses session counts.
//     The tests in cluster/ring detect this change.
//   - Letting a node install an older ring (2 scenarios on S1, 30 seeds each). No node ever
//     sends an older ring.
//   - Removing the limit on a single client's outbox (the bounded scenario on S0, 30
//     seeds). Only the total size of all outboxes is monitored, and the total stays within
//     its limit.
package mutant
