// Package ports defines the interfaces that package actors depends on: the message broker,
// the session journal, the socket transport, the backend's hooks and others. Other packages
// implement them, so package actors contains no networking code.
package ports
