// Package status defines the errors returned by package fabric. Each error includes an HTTP
// status code, a message for the client, and a flag that marks the error as retryable.
package status
