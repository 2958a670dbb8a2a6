// Package appv1 contains the message types of the API for application backends (app.proto)
// and of hooks (hooks.proto). Package edge/backend/api serves the API over HTTP, gRPC and
// NATS. The Go code is generated from the .proto files by "go run ./proto/internal/gen".
package appv1
