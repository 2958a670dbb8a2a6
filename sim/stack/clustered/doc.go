// Package clustered tests the default deployment in virtual time. Complete nodes with clustered, embedded
// NATS run on a simulated network, while a schedule crashes and freezes nodes, stalls disks, breaks links and
// changes the core nodes. A ledger checks what clients of each protocol receive. A second cluster meets faults of its
// storage, overlapping outages and an overload, while clients resume quiet channels. There, purged data must stay
// deleted, publications within all limits must stay readable, and only a loss may end an epoch. The package contains
// only tests:
//
//	go test -tags slow ./sim/stack/clustered -timeout 0 -run TestSchedules -first-seed 1 -schedules 300
//
// TestRegressions plays the parts that have found a fault. They are listed in regressions_test.go.
//
// The tests need a patched nats-server and a patched Go runtime, so the test binary first builds another copy
// of itself with patch.BuildClustered. Each part runs in its own process, because libraries keep timers in
// package-level pools. See "Clustered NATS in virtual time" in sim/DESIGN.md.
//
// # Terms
//
//   - A schedule has two parts, each with its own cluster. A seed determines both.
//   - The service part is the size of a cluster, its link delay and a list of steps.
//   - A step is one fault or one change of the core nodes. The cluster must recover before the next step.
//   - A feed is a channel with a publisher. Each node is the home of one client per feed and protocol.
//   - The storage part is the size of a cluster, the limits and storage of its streams, and a list of incidents.
//   - An incident is a set of outages, each of one node. The cluster must recover before the next incident.
//   - A cursor is what one client knows of one quiet channel. The record holds all writes, and checks the cursors.
//   - A resident is a client that stays on one node. A visitor resumes saved cursors, and leaves again.
//
// # Goroutines
//
// One goroutine performs the steps or the incidents. Each client and each publisher has a goroutine, which the
// run waits for. In the storage part, so does each call of the backend and each node that runs late.
// All of them are in one testing/synctest bubble, so a goroutine that a node leaks fails the schedule.
package clustered
