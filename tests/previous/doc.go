// Package previous runs the previous release's own tests of protocols, SDKs and manual examples
// against the current binary. Those tests bring the SDKs and the manual of their release, so a
// failure means that a program that worked with that release may no longer work.
//
//	go test -tags slow -timeout 40m ./tests/previous
//
// The file suites_test.go selects the tests, and corrections_test.go lists the expected failures.
//
// The tests run in a private copy of the release, from which the source of the hawser command is
// deleted. The hooks in testdata replace the functions that build the command or start a node in the
// test's own process. They give each test a script that records its use and executes the current
// binary. A test that passes without running its script fails the check.
package previous
