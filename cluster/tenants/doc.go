// Package tenants defines the settings of registered tenants and holds a node's copy of them.
// It performs no I/O.
//
// # Terms
//
//   - Tenant: a registered name with its Settings. A name that is not registered is served by
//     the node-wide configuration.
//   - Tombstone: the record of a removed tenant. Clients of a removed tenant are rejected.
//   - Registration: the part of a tenant or tombstone that linked regions compare.
//   - Set: all tenants and tombstones at one point in time. A Set is immutable.
//   - Registry: holds a node's current Set and reports changes to it.
//
// # Adding a setting
//
// Raft stores the Settings of a tenant as one JSON document, so a new field needs no change
// to the state machine. Give a field the type [Secret] if the admin API must not return it.
//
// # Goroutines
//
// The package starts no goroutines. Watchers run on the goroutine that calls [Registry.Store].
package tenants
