// Package resumesecret keeps the secret that signs resume tokens if auth.resume_secret is not set. The
// secret is stored in the data directory, so that the sessions of a single node survive a restart.
//
// The package starts no goroutines.
package resumesecret
