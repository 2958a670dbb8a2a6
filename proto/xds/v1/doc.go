// Package xdsv1 defines the subset of Envoy's xDS API that hawser uses. Its messages are
// wire-compatible with Envoy's messages but omit unused fields. To regenerate the code from
// xds.proto, run "go run ./proto/internal/gen".
package xdsv1
