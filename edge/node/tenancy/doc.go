// Package tenancy contains a node's components for tenants: the verification of their tokens, the
// node's copy of the registered tenants, the effects of changes to them, and their limits.
package tenancy
