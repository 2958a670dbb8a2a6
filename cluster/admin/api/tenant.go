package api

import "time"

// TenantSettings holds a tenant's settings as a JSON object. In a response, each secret is
// replaced by a placeholder that starts with "redacted:". In a request, such a placeholder
// stands for the stored secret.
type TenantSettings map[string]any

// TenantUsage is a tenant's use of the whole cluster, as known to the responding node.
type TenantUsage struct {
	// Connections is the number of client connections.
	Connections int64 `json:"connections"`
	// MessagesPerSecond is the rate of the messages that count toward the tenant's limit.
	MessagesPerSecond float64 `json:"messages_per_second"`
	// DeliveriesPerSecond is the rate of publications that are delivered to clients.
	DeliveriesPerSecond float64 `json:"deliveries_per_second"`
	// HistoryBytes is the size of the stored history.
	HistoryBytes int64 `json:"history_bytes"`
	// StateBytes is the size of the state channels.
	StateBytes int64 `json:"state_bytes"`
	// DiskBytes is the disk space of the tenant's streams and their Raft logs on the node where they
	// use the most. It is omitted if NATS is external.
	DiskBytes int64 `json:"disk_bytes,omitempty"`
	// AtLimit lists the limits that have caused a refusal during the last minute.
	AtLimit []string `json:"at_limit,omitempty"`
	// Since is when the node began to count the remaining fields.
	Since time.Time `json:"since,omitzero"`
	// Messages is the total number of messages.
	Messages uint64 `json:"messages"`
	// Deliveries is the total number of deliveries.
	Deliveries uint64 `json:"deliveries"`
	// DeliveredBytes is the total size of the deliveries.
	DeliveredBytes uint64 `json:"delivered_bytes"`
	// Refused counts the refusals by the name of the limit.
	Refused map[string]uint64 `json:"refused,omitempty"`
}

// States of a tenant.
const (
	TenantActive    = "active"
	TenantSuspended = "suspended"
	TenantRemoved   = "removed"
)

// Tenant is a registered or removed tenant.
type Tenant struct {
	// Name is the name that clients use in the path /ws/NAME.
	Name string `json:"name"`
	// State is "active", "suspended" or "removed". Only an active tenant is served.
	State string `json:"state" enum:"active,suspended,removed"`
	// Created is when the tenant was registered.
	Created time.Time `json:"created"`
	// ModifyIndex is the Raft index of the tenant's last change. Send it in the If-Match
	// header to make a later change conditional.
	ModifyIndex uint64 `json:"modify_index"`
	// Settings holds the tenant's settings, with placeholders instead of secrets.
	Settings TenantSettings `json:"settings"`
	// Usage is the tenant's current use of the whole cluster.
	Usage TenantUsage `json:"usage"`
	// Differences lists the linked regions in which the name does not belong to the same tenant.
	// None of the tenant's data crosses the links to these regions.
	Differences []TenantDifference `json:"differences,omitempty"`
}

// TenantDifference describes how a tenant's registration differs in a linked region.
type TenantDifference struct {
	// Region is the name of the linked region.
	Region string `json:"region"`
	// Message explains the difference and how to resolve it.
	Message string `json:"message"`
}

// MatchTenant is a request to declare that a tenant is the same as a linked region's tenant of that name.
type MatchTenant struct {
	// Region is the name of the linked region.
	Region string `json:"region"`
}

// Tenants is one page of tenants, sorted by name.
type Tenants struct {
	// Tenants contains the tenants on this page.
	Tenants []Tenant `json:"tenants"`
	// Next is the value of the "after" parameter for the next page. It is absent on the last page.
	Next string `json:"next,omitempty"`
	// Total is the number of matching tenants on all pages.
	Total int `json:"total"`
	// Source describes where the response came from.
	Source Source `json:"source"`
}

// AddTenant is a request to register a tenant.
type AddTenant struct {
	// Name consists of letters, digits, underscores and hyphens.
	Name string `json:"name"`
	// Settings holds the tenant's settings.
	Settings TenantSettings `json:"settings,omitempty"`
}

// TenantOutcome is the result of a change to tenants.
type TenantOutcome struct {
	// Outcome is "ok", or "unchanged" if the requested state was already in effect.
	Outcome string `json:"outcome" enum:"ok,unchanged"`
	// Message is an optional human-readable note.
	Message string `json:"message,omitempty"`
	// DryRun is true if the request was a dry run and changed nothing.
	DryRun bool `json:"dry_run"`
	// Tenant is the tenant after the change. It is absent after a purge or an import.
	Tenant *Tenant `json:"tenant,omitempty"`
	// Added lists the keys of the settings that the change adds, such as "limits.connections".
	Added []string `json:"added,omitempty"`
	// Changed lists the keys of the settings that get a new value.
	Changed []string `json:"changed,omitempty"`
	// Removed lists the keys of the settings that the change removes.
	Removed []string `json:"removed,omitempty"`
	// Warnings describes consequences of the change that may be unintended.
	Warnings []string `json:"warnings,omitempty"`
	// Pending lists the running nodes that did not confirm the change in time. They apply it
	// as soon as they can reach another node. On all other running nodes, the change is in effect.
	Pending []string `json:"pending"`
}
