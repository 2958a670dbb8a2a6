// Package otlpv1 defines the subset of the OpenTelemetry protocol (OTLP) that hawser uses.
// Its messages are wire-compatible with the official OTLP messages but omit unused fields.
// To regenerate the code from otlp.proto, run "go run ./proto/internal/gen".
package otlpv1
