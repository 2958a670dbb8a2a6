// Package access authenticates the callers of the admin API by bearer token or client
// certificate, and assigns roles to them.
package access
