// Package appv1 is the schema of the API for applications, as edge/backend/api serves
// it by HTTP and gRPC. The .proto file is the source: go run ./proto/internal/gen.
package appv1
