// Package shoptest runs a real gRPC service for the tests of backend routes.
//
// The service is grpcserver.go, which implements testdata/shop.proto with grpc-go and runs in
// its own process. The package starts no goroutines.
package shoptest
