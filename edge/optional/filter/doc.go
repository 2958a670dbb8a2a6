// Package filter runs WebAssembly filters, which are hooks inside the node. A filter allows,
// rejects or rewrites a client's login, subscription, publication or RPC. It receives and returns
// the messages of proto/app/v1/hooks.proto. See deploy/manual/optional/filters/README.md.
//
// The filters that apply to a request run in the configured order. Each one sees the changes of
// the previous ones, and the first rejection or failure ends the request. A failure always rejects
// the request, because a client can provoke one.
//
// # Goroutines
//
// The first filter starts the workers, and each module is compiled on a goroutine of its own. A
// Runner without filters has no goroutines. Close waits for all of them.
//
// # Limits
//
// Tenants take turns, and so do the sessions of a tenant. A session has at most one request in
// the workers, so one client can occupy only one of them.
//
//	resource            limit                 when exceeded
//	running requests    workerCount           the request is queued
//	queued requests     see maxQueued         the request fails with error 503, and is counted in Stats.Rejected
//	time and memory     see package sandbox   the request fails with error 500
package filter
