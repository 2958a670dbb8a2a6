// Package ports defines the interfaces that package actors depends on, including the
// message broker, the session journal, the socket transport and the backend's hooks. Other
// packages implement these interfaces, so package actors does not contain any networking
// code.
package ports
