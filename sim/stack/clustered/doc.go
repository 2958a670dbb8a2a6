// Package clustered tests the default deployment in virtual time. Complete nodes with clustered, embedded
// NATS run on a simulated network, while a schedule crashes and freezes nodes, breaks links and changes the
// core nodes. A ledger checks what clients of each protocol receive. The package contains only tests:
//
//	go test -tags slow ./sim/stack/clustered -timeout 0 -first-seed 1 -schedules 300
//
// The tests need a patched nats-server and a patched Go runtime, so the test binary first builds another copy
// of itself with patch.BuildClustered. Each schedule runs in its own process, because libraries keep timers in
// package-level pools. See "Clustered NATS in virtual time" in sim/DESIGN.md.
//
// # Terms
//
//   - A schedule is the size of a cluster, its link delay and a list of steps. A seed determines it.
//   - A step is one fault or one change of the core nodes. The cluster must recover before the next step.
//   - A feed is a channel with a publisher. Each node is the home of one client per feed and protocol.
//
// # Goroutines
//
// One goroutine performs the steps. Each client and each publisher has a goroutine, which the run waits for.
// All of them are in one testing/synctest bubble, so a goroutine that a node leaks fails the schedule.
package clustered
