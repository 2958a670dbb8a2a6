// Package xconnect enables extended CONNECT in net/http, which browsers use to open
// WebSockets over HTTP/2 (RFC 8441).
//
// In Go 1.26, the only switch is the GODEBUG environment variable, which net/http reads
// during initialization. Neither a //go:debug directive nor http.HTTP2Config can enable the
// feature (golang.org/issue/53208 and 71128).
//
// This package must therefore be initialized before net/http. Go initializes packages in
// import path order once their dependencies are ready (Go specification, "Program
// initialization"). The package imports only os, and its path sorts before those of the
// packages below "vendor/" that net/http imports. deploy/release/rename refuses a later module
// path. The HTTP/2 tests in edge/transport fail if a Go release changes this behavior.
package xconnect

import "os"

// original and wasSet record the value of GODEBUG at startup.
var original, wasSet = os.LookupEnv("GODEBUG")

func init() {
	value := "http2xconnect=1"
	if original != "" {
		value = original + "," + value
	}
	os.Setenv("GODEBUG", value)
}

// Restore resets GODEBUG to its original value, so that child processes do not inherit the
// change. Call it from the init function of a package that imports net/http.
func Restore() {
	if wasSet {
		os.Setenv("GODEBUG", original)
		return
	}
	os.Unsetenv("GODEBUG")
}
