// Package backends contains the components through which a node consults a backend about the requests
// of clients: WebAssembly filters, hooks and RPC routes. It also contains the component that reads a backend's
// PostgreSQL outbox.
package backends
