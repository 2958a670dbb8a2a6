// Package handover tests in-place upgrades of real node processes.
//
// TestUpgradesUnderTraffic is small by default. HAWSER_TEST_UPGRADE_CLIENTS and HAWSER_TEST_UPGRADES
// set its number of clients and upgrades. The part "upgrades" of .ci/run sets both.
package handover
