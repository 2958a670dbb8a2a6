// Package xconnect has net/http serve extended CONNECT, by which browsers open WebSockets
// over HTTP/2 (RFC 8441). Go 1.26 has no other way to ask for it: net/http reads GODEBUG
// when it is initialised, and neither a //go:debug line nor a field of http.HTTP2Config
// counts (golang.org/issue/53208, 71128).
//
// The order of initialisation is that of import paths, once what a package imports is ready
// (Go specification, "Program initialization"). So this package imports os alone, and its
// path comes before "net/http". The tests of package edge over HTTP/2 fail when a release of
// Go changes that.
//
// It has no goroutines.
package xconnect

import "os"

// before is what the variable was.
var before, was = os.LookupEnv("GODEBUG")

func init() {
	value := "http2xconnect=1"
	if before != "" {
		value = before + "," + value
	}
	os.Setenv("GODEBUG", value)
}

// Restore gives the variable back, for what this process starts. It is for the init of a
// package that imports net/http.
func Restore() {
	if was {
		os.Setenv("GODEBUG", before)
		return
	}
	os.Unsetenv("GODEBUG")
}
