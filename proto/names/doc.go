// Package names validates and matches the names of tenants, channels, methods and users.
//
// Tenant and method names are used directly as NATS subject tokens, so they are limited to
// a few ASCII characters. Channel names and user IDs can be almost any text. Subject and
// EscapeUser convert them to subject tokens.
//
// A pattern selects channels or methods. Match describes the syntax, and Overlap and Covers
// compare two patterns.
package names
