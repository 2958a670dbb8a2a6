// Package monitors contains the components that observe a node and its cluster and report to
// operators: OpenTelemetry export, disks, memory, lateness, streams, goroutines, rejected clients,
// anomalies and the forecast.
package monitors
