// Package demo serves the demo page, a small chat application that also displays the state
// of its connection. The page uses the JavaScript SDK and does not require a build step.
// If the demo is disabled, the package serves only the SDK.
//
// The handlers are stateless and safe for concurrent use, and they do not start any
// goroutines. The Content-Security-Policy prevents the page from contacting other hosts,
// except over WebSocket.
package demo
