// Package access authenticates the callers of the admin API and assigns roles to them.
// Callers are identified by a bearer token or a client certificate.
package access
