// Package differential compares hawser with Centrifugo itself. A seed generates a configuration and a
// script. Centrifugo runs the configuration, hawser runs its translation, and both receive each step of
// the script. Every difference that clients, the API's caller or the proxy backend observe must be in
// the table in differences_test.go, from which the manual's list is generated.
//
// Run the test with the path of Centrifugo in HAWSER_BENCH_CENTRIFUGO:
//
//	go test -tags slow ./tests/protocols/differential -first 0 -seeds 500
//
// The flag -binary selects another build of hawser, and -rewrite updates the manual.
//
// The scripts use the JSON encoding and never wait for a timer. The tests in the parent directory
// cover protobuf, expiry and the requests to the refresh proxy.
package differential
