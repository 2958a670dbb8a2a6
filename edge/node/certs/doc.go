// Package certs provides the TLS configurations of a node's ports, and the components that issue,
// renew and watch its certificates.
package certs
